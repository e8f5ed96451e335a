// DocFX sends a query in Lunr's syntax and requires every word, so "tool.invoke", "--budget" and "cancel a task" find nothing. Send plain words instead.
const post = Worker.prototype.postMessage
Worker.prototype.postMessage = function (message, ...rest) {
  if (message.q) message.q = message.q.replace(/\W+/g, ' ')
  post.call(this, message, ...rest)
}

export default {}
