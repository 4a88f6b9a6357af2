// A browser keeps the part of a URL after `#` over redirects. So a colleague's link opens its view after the login.
document.querySelector('form')!.action = `login${location.hash}`
