// Browsers preserve the URL fragment across redirects, so a shared link opens the right view after login.
document.querySelector('form')!.action = `login${location.hash}`
// A login provider drops the fragment, so the server remembers it.
for (const link of document.querySelectorAll<HTMLAnchorElement>('a.provider'))
  if (location.hash !== '') link.search = `view=${encodeURIComponent(location.hash.slice(1))}`
