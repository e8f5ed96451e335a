// A cross-origin `fetch`, as in a browser: jsdom sends CORS preflight requests and hides headers that the server does not expose.
// The import is dynamic, because a bundle would load a static import even for clients that need no page.
const { JSDOM } = await import('jsdom')
const { XMLHttpRequest } = new JSDOM('', { url: 'http://app.example/' }).window

export async function fetchFromPage(input, init) {
  const request = new Request(input, init)
  const body = request.method === 'GET' ? undefined : await request.text()
  return new Promise((resolve, reject) => {
    const xhr = new XMLHttpRequest()
    xhr.open(request.method, request.url)
    request.headers.forEach((value, name) => xhr.setRequestHeader(name, value))
    xhr.onload = () => {
      const headers = xhr.getAllResponseHeaders().trim().split('\r\n').map((line) => line.split(/: (.*)/s).slice(0, 2))
      resolve(new Response(xhr.responseText, { status: xhr.status, headers }))
    }
    xhr.onerror = () => reject(new TypeError('The browser does not let the page do that.'))
    xhr.send(body)
  })
}
