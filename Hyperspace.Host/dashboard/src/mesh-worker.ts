// A web worker that renders the network graph's static background. Drawing a thousand lines takes longer than one frame.

/** The input of a render. Sizes are in CSS pixels. */
export interface RenderRequest {
  peers: { id: string; label: string; latencyMs: number | null; color: string }[]
  selected: string | undefined
  width: number
  height: number
  scale: number
  font: string
  colors: { line: string; muted: string; accent: string }
}

/** The rendered image and each peer's x and y coordinates, in request order. */
export interface RenderResult {
  image: ImageBitmap
  coordinates: Float32Array
}

const minRadius = 0.45
const maxEvenlySpaced = 48

/** Hashes a peer ID to a stable number between 0 and 1. */
function hashOf(peerId: string): number {
  let hash = 2166136261
  for (let i = 0; i < peerId.length; i++) hash = Math.imul(hash ^ peerId.charCodeAt(i), 16777619)
  return (hash >>> 0) / 2 ** 32
}

/** Positions the peers. Distance from the center grows with latency, relative to the slowest peer. */
function layOut({ peers, width, height }: RenderRequest) {
  const ordered = peers.map((peer, index) => ({ peer, index, hash: hashOf(peer.id) })).sort((a, b) => a.hash - b.hash)
  const slowest = Math.log1p(Math.max(1, ...peers.map(peer => peer.latencyMs ?? 0)))
  return ordered.map(({ peer, index, hash }, i) => {
    const angle = (peers.length <= maxEvenlySpaced ? (i + 0.5) / peers.length : hash) * 2 * Math.PI - Math.PI / 2
    const radius = minRadius + (1 - minRadius) * (peer.latencyMs === null ? 1 : Math.log1p(peer.latencyMs) / slowest)
    return { peer, index, x: width / 2 + Math.cos(angle) * radius * (width / 2 - 40), y: height / 2 + Math.sin(angle) * radius * (height / 2 - 30) }
  })
}

function draw(request: RenderRequest): RenderResult {
  const { width, height, scale, colors } = request
  const positions = layOut(request)
  const canvas = new OffscreenCanvas(Math.round(width * scale), Math.round(height * scale))
  const context = canvas.getContext('2d')!
  const [x, y] = [width / 2, height / 2]
  const circle = (at: { x: number; y: number }, radius: number) => {
    context.beginPath()
    context.arc(at.x, at.y, radius, 0, 2 * Math.PI)
  }

  context.scale(scale, scale)
  for (const position of positions) {
    context.moveTo(x, y)
    context.lineTo(position.x, position.y)
  }
  context.strokeStyle = colors.line
  context.globalAlpha = positions.length > 200 ? 0.35 : 1
  context.stroke()
  context.globalAlpha = 1

  const size = positions.length > 200 ? 3 : positions.length > maxEvenlySpaced ? 5 : 8
  const coordinates = new Float32Array(2 * positions.length)
  for (const position of positions) {
    coordinates.set([position.x, position.y], 2 * position.index)
    circle(position, size)
    context.fillStyle = position.peer.color
    context.fill()
  }

  context.font = `500 12px ${request.font}`
  context.textAlign = 'center'
  context.fillStyle = colors.muted
  if (positions.length <= 16) for (const position of positions) context.fillText(position.peer.label, position.x, position.y + 24, 80)

  context.strokeStyle = context.fillStyle = colors.accent
  const selected = positions.find(position => position.peer.id === request.selected)
  if (selected) {
    circle(selected, size + 5)
    context.lineWidth = 2
    context.stroke()
  }
  circle({ x, y }, 15)
  context.fill()
  return { image: canvas.transferToImageBitmap(), coordinates }
}

addEventListener('message', (event: MessageEvent<RenderRequest>) => {
  const result = draw(event.data)
  postMessage(result, { transfer: [result.image, result.coordinates.buffer] })
})
