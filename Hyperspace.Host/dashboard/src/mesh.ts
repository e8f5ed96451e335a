import type { Neighbour, PeerEvent } from '../../../sdk/typescript/src/api'
import { names } from './data'
import { shortPeer } from './format'
import type { RenderRequest, RenderResult } from './mesh-worker'

/** A peer's position on the canvas. */
interface PeerPosition {
  peer: Neighbour
  x: number
  y: number
}

interface Pulse {
  from: number
  position: PeerPosition
  color: string
  outwards: boolean
}

const pulseDuration = 900
const maxPulses = 80

/**
 * Draws this peer's neighbors on a canvas. A web worker renders the static background. Each animation frame draws that background and the in-flight
 * payments. No frames are drawn while there are no payments.
 */
export class Mesh {
  private readonly worker = new Worker(new URL('./mesh-worker.ts', import.meta.url))
  private readonly context: CanvasRenderingContext2D
  private readonly reducedMotion = matchMedia('(prefers-reduced-motion: reduce)')
  private readonly darkMode = matchMedia('(prefers-color-scheme: dark)')
  private readonly resizeObserver: ResizeObserver
  private peers: Neighbour[] = []
  private positions: PeerPosition[] = []
  private byId = new Map<string, PeerPosition>()
  private pulses: Pulse[] = []
  private selected: string | undefined
  private frame = 0
  private width = 0
  private height = 0
  private colors: Record<string, string> = {}
  private background: ImageBitmap | undefined
  private isDrawing = false
  private isStale = false

  constructor(private readonly canvas: HTMLCanvasElement) {
    this.context = canvas.getContext('2d')!
    this.resizeObserver = new ResizeObserver(this.redraw)
    this.resizeObserver.observe(canvas)
    this.darkMode.addEventListener('change', this.redraw)
  }

  stop(): void {
    this.worker.terminate()
    this.background?.close()
    this.resizeObserver.disconnect()
    this.darkMode.removeEventListener('change', this.redraw)
    cancelAnimationFrame(this.frame)
  }

  show(peers: Neighbour[]): void {
    this.peers = peers
    this.redraw()
  }

  select(peerId: string | undefined): void {
    if (peerId === this.selected) return
    this.selected = peerId
    this.redraw()
  }

  /** Animates a dot between this peer and the counterparty of each sale or call. */
  play(events: readonly PeerEvent[]): void {
    if (this.reducedMotion.matches || document.hidden) return
    const now = performance.now()
    for (const event of events) {
      const position = this.byId.get(event.peerId ?? '')
      if (!position || (event.kind !== 'sale' && event.kind !== 'call') || this.pulses.length >= maxPulses) continue
      this.pulses.push({ from: now, position, color: this.color(event.ok ? (event.kind === 'sale' ? '--good' : '--accent') : '--bad'), outwards: event.kind === 'call' })
    }
    if (this.pulses.length > 0 && !this.frame) this.frame = requestAnimationFrame(this.draw)
  }

  /** Returns the peer at a canvas position, if any. */
  at(x: number, y: number): Neighbour | undefined {
    let best: PeerPosition | undefined
    let closest = 14 ** 2
    for (const position of this.positions) {
      const distance = (position.x - x) ** 2 + (position.y - y) ** 2
      if (distance < closest) [best, closest] = [position, distance]
    }
    return best?.peer
  }

  private color(name: string): string {
    return this.colors[name] ?? ''
  }

  /** Requests a new background from the worker. If a render is in flight, the request is deferred until it completes. */
  private readonly redraw = (): void => {
    this.isStale = this.isDrawing
    const { clientWidth: width, clientHeight: height } = this.canvas
    if (this.isDrawing || width === 0 || height === 0) return
    this.isDrawing = true

    // Read the colors once per background, not per payment: getComputedStyle forces a style recalculation.
    const style = getComputedStyle(this.canvas)
    for (const name of ['--accent', '--bad', '--good', '--line', '--muted', '--node', '--warn']) this.colors[name] = style.getPropertyValue(name)
    const peers = this.peers
    const request: RenderRequest = {
      peers: peers.map(peer => ({ id: peer.peerId, label: (names.value[peer.peerId] ?? shortPeer(peer.peerId)).slice(0, 16), latencyMs: peer.latencyMs, color: this.color(tones[getRating(peer)] ?? '--node') })),
      selected: this.selected,
      width,
      height,
      scale: devicePixelRatio,
      font: style.fontFamily,
      colors: { line: this.color('--line'), muted: this.color('--muted'), accent: this.color('--accent') },
    }
    this.worker.onmessage = (event: MessageEvent<RenderResult>) => this.applyBackground(event.data, request, peers)
    this.worker.postMessage(request)
  }

  private applyBackground({ image, coordinates }: RenderResult, request: RenderRequest, peers: Neighbour[]): void {
    this.background?.close()
    this.background = image
    this.width = request.width
    this.height = request.height
    this.positions = peers.map((peer, i) => ({ peer, x: coordinates[2 * i]!, y: coordinates[2 * i + 1]! }))
    this.byId = new Map(this.positions.map(position => [position.peer.peerId, position]))
    this.pulses = this.pulses.flatMap(pulse => {
      const position = this.byId.get(pulse.position.peer.peerId)
      return position ? [{ ...pulse, position }] : []
    })
    if (!this.frame) this.frame = requestAnimationFrame(this.draw)
    this.isDrawing = false
    if (this.isStale) this.redraw()
  }

  private readonly draw = (now: number): void => {
    const [background, canvas, context] = [this.background!, this.canvas, this.context]
    const scale = background.width / this.width
    if (canvas.width !== background.width || canvas.height !== background.height) [canvas.width, canvas.height] = [background.width, background.height]
    context.setTransform(1, 0, 0, 1, 0, 0)
    context.clearRect(0, 0, canvas.width, canvas.height)
    context.drawImage(background, 0, 0)
    context.setTransform(scale, 0, 0, scale, 0, 0)
    this.pulses = this.pulses.filter(pulse => now - pulse.from < pulseDuration)
    for (const pulse of this.pulses) {
      const progress = Math.max(0, (now - pulse.from) / pulseDuration)
      const offset = pulse.outwards ? progress : 1 - progress
      const [x, y] = [this.width / 2, this.height / 2]
      context.beginPath()
      context.arc(x + (pulse.position.x - x) * offset, y + (pulse.position.y - y) * offset, 4, 0, 2 * Math.PI)
      context.fillStyle = pulse.color
      context.globalAlpha = Math.min(1, 4 * (1 - progress))
      context.fill()
    }
    context.globalAlpha = 1
    this.frame = this.pulses.length > 0 ? requestAnimationFrame(this.draw) : 0
  }
}

/** Returns a peer's rating label, which also selects its color. */
export const getRating = (peer: Neighbour): string =>
  peer.distrusted ? 'untrusted' : peer.reputation >= 0.6 ? 'good' : peer.reputation <= 0.4 ? 'poor' : 'new'

const tones: Record<string, string> = { untrusted: '--bad', good: '--good', poor: '--warn' }
