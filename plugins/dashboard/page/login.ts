// Browsers preserve the URL fragment across redirects, so a shared link opens the right view after login.
document.querySelector('form')!.action = `login${location.hash}`
