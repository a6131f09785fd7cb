import { once } from 'node:events'
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { freePort } from './free-port.ts'

/** What happens to connections between two nodes; without `from` or `to` to those of all. */
export interface Trouble {
  /** The node that connects. */
  readonly from?: number
  /** The node that is connected to. */
  readonly to?: number
  /** `cut` closes connections and those that follow; `requests` and `answers` hold back what goes in that direction. */
  readonly effect: 'answers' | 'cut' | 'requests' | { readonly delayMs: number }
}

/** Beyond it a side is not read until the other one has taken some. */
const MAX_WAITING = 1 << 20

/** The nodes of a cluster as others reach them: each behind a proxy, so that connections can fail while the nodes run. */
export class Network {
  readonly #servers: Server[] = []
  readonly #connections = new Set<ProxiedConnection>()
  readonly #troubles = new Set<Trouble>()
  readonly #pidOf: () => ReadonlyMap<number, number>

  /** @param pidOf the process of each node */
  constructor(pidOf: () => ReadonlyMap<number, number>) {
    this.#pidOf = pidOf
  }

  /** Puts a proxy in front of a node. @returns its address */
  async inFrontOf(node: number, listener: string): Promise<string> {
    const port = await freePort()
    const server = createServer((client) => {
      const connection: ProxiedConnection = new ProxiedConnection(
        client,
        node,
        Number(listener.split(':')[1]),
        {
          ended: () => this.#connections.delete(connection),
          troubles: () => this.#troublesOf(connection),
        },
      )
      this.#connections.add(connection)
      connection.look()
    })
    server.listen(port, '127.0.0.1')
    await once(server, 'listening')
    this.#servers.push(server)
    return `127.0.0.1:${port}`
  }

  #troublesOf(connection: ProxiedConnection): readonly Trouble[] {
    if (this.#troubles.size === 0) return []
    return [...this.#troubles].filter(({ from, to }) => {
      if (to !== undefined && to !== connection.to) return false
      return from === undefined || from === connection.from(() => this.#nodeAt(connection.port))
    })
  }

  /** The node whose process has the other end of a connection; −1 for a client. */
  #nodeAt(port: number): number {
    const inode = inodeOf(port)
    if (inode === undefined) return -1
    for (const [node, pid] of this.#pidOf()) if (hasSocket(pid, inode)) return node
    return -1
  }

  /** @returns what ends the trouble */
  begin(trouble: Trouble): () => void {
    this.#troubles.add(trouble)
    for (const connection of this.#connections) connection.look()
    return () => {
      this.#troubles.delete(trouble)
      for (const connection of this.#connections) connection.look()
    }
  }

  heal(): void {
    this.#troubles.clear()
    for (const connection of this.#connections) connection.look()
  }

  close(): void {
    for (const server of this.#servers) server.close()
    for (const connection of this.#connections) connection.end()
  }
}

interface Surroundings {
  readonly ended: () => void
  readonly troubles: () => readonly Trouble[]
}

class ProxiedConnection {
  readonly to: number
  /** Of the client's end. */
  readonly port: number
  readonly #surroundings: Surroundings
  readonly #requests: OneWay
  readonly #answers: OneWay
  #from: number | undefined
  #hasEnded = false

  constructor(client: Socket, to: number, port: number, surroundings: Surroundings) {
    this.to = to
    this.port = client.remotePort ?? 0
    this.#surroundings = surroundings
    const server = connect({ host: '127.0.0.1', port })
    this.#requests = new OneWay(client, server)
    this.#answers = new OneWay(server, client)
    for (const socket of [client, server]) {
      socket.setNoDelay(true)
      socket.on('error', () => this.end())
      socket.on('close', () => this.end())
    }
  }

  /** It does not change; asked for when there is trouble. */
  from(find: () => number): number {
    return (this.#from ??= find())
  }

  /** The troubles have changed. */
  look(): void {
    const effects = this.#surroundings.troubles().map(({ effect }) => effect)
    if (effects.includes('cut')) {
      this.end()
      return
    }
    const delays = effects.map((effect) => (typeof effect === 'object' ? effect.delayMs : 0))
    const delayMs = Math.max(0, ...delays)
    this.#requests.become(effects.includes('requests'), delayMs)
    this.#answers.become(effects.includes('answers'), delayMs)
  }

  end(): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#requests.end()
    this.#answers.end()
    this.#surroundings.ended()
  }
}

/** What goes from one socket to another, late or not at all, but in order. */
class OneWay {
  readonly #from: Socket
  readonly #to: Socket
  readonly #waiting: { readonly bytes: Buffer; readonly at: number }[] = []
  #size = 0
  #isHeld = false
  #delayMs = 0
  #timer: NodeJS.Timeout | undefined

  constructor(from: Socket, to: Socket) {
    this.#from = from
    this.#to = to
    from.on('data', (bytes: Buffer) => {
      this.#waiting.push({ bytes, at: performance.now() + this.#delayMs })
      this.#size += bytes.length
      this.#pass()
    })
    to.on('drain', () => this.#pass())
  }

  become(isHeld: boolean, delayMs: number): void {
    this.#isHeld = isHeld
    this.#delayMs = delayMs
    this.#pass()
  }

  #pass(): void {
    clearTimeout(this.#timer)
    while (!this.#isHeld && !this.#to.writableNeedDrain) {
      const [next] = this.#waiting
      if (next === undefined) break
      const waits = next.at - performance.now()
      if (waits > 0) {
        this.#timer = setTimeout(() => this.#pass(), waits)
        break
      }
      this.#waiting.shift()
      this.#size -= next.bytes.length
      this.#to.write(next.bytes)
    }
    if (this.#size > MAX_WAITING) this.#from.pause()
    else if (this.#from.isPaused()) this.#from.resume()
  }

  end(): void {
    clearTimeout(this.#timer)
    this.#from.destroy()
  }
}

/** Of the socket that is bound to a port and connected. */
function inodeOf(port: number): string | undefined {
  const local = `:${port.toString(16).toUpperCase().padStart(4, '0')}`
  // Java's sockets are of the second kind.
  for (const table of ['/proc/net/tcp', '/proc/net/tcp6']) {
    for (const line of readFileSync(table, 'utf8').split('\n')) {
      const fields = line.trim().split(/\s+/)
      if (fields[1]?.endsWith(local) === true && fields[9] !== '0') return fields[9]
    }
  }
  return undefined
}

function hasSocket(pid: number, inode: string): boolean {
  const dir = `/proc/${pid}/fd`
  try {
    return readdirSync(dir).some((name) => {
      try {
        return readlinkSync(`${dir}/${name}`) === `socket:[${inode}]`
      } catch {
        return false // closed meanwhile
      }
    })
  } catch {
    return false // the process has ended
  }
}
