/** What a client of TLS may send, and Node's client does not. */
import { createCipheriv, createHmac } from 'node:crypto'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { connect as connectTls, type ConnectionOptions, type TLSSocket } from 'node:tls'

const HANDSHAKE = 22
const APPLICATION_DATA = 23
const KEY_UPDATE = Buffer.of(24, 0, 0, 1, 0)
const TAG_BYTES = 16
const X25519 = 29
export const FFDHE8192 = 260
/** A record with the head of a hello that claims 128 KB. */
export const START_OF_LONG_HELLO = Buffer.of(HANDSHAKE, 3, 3, 0, 4, 1, 2, 0, 0)

const uint16 = (...values: number[]): Buffer =>
  Buffer.from(values.flatMap((value) => [value >> 8, value & 0xff]))
const sized = (...parts: Buffer[]): Buffer =>
  Buffer.concat([uint16(Buffer.concat(parts).length), ...parts])

export const CLOSE_NOTIFY = Buffer.of(21, 3, 3, 0, 2, 1, 0)

/** `certificate_authorities` (RFC 8446, 4.2.4) and `status_request` (RFC 6066, 8), with empty names. */
export const MANY_NAMES = {
  '4000 authorities': [uint16(47), sized(sized(Buffer.alloc(16_000, '00023000', 'hex')))],
  '2680 responders': [
    uint16(5),
    sized(Buffer.of(1), sized(Buffer.alloc(16_080, '0004a1023000', 'hex')), sized()),
  ],
}

/** A hello of TLS 1.3 (RFC 8446, 4.1.2). Without a share of a key the server asks for a second one. */
export function helloOf(share?: Buffer, group = X25519, extension: readonly Buffer[] = []): Buffer {
  const shares = share === undefined ? sized() : sized(uint16(group), sized(share))
  const extensions = sized(
    ...[uint16(43), sized(Buffer.of(2, 3, 4))], // versions
    ...[uint16(10), sized(sized(uint16(group)))], // groups
    ...[uint16(13), sized(sized(uint16(0x804, 0x403)))], // signatures
    ...[uint16(51), sized(shares)],
    ...extension,
  )
  const start = [uint16(0x303), Buffer.alloc(32, 1), Buffer.of(0)]
  const body = sized(...start, sized(uint16(0x1302)), Buffer.of(1, 0), extensions)
  return Buffer.concat([Buffer.of(HANDSHAKE, 3, 3), sized(Buffer.of(1, 0), body)])
}

/** A hello of about `bytes`, below 64 KiB, whose many shares of keys are all for the last of its many groups. */
export function crowdedHello(bytes: number): Buffer {
  const groups = Buffer.alloc(2 * Math.floor(bytes / 4), uint16(0x7001))
  const shares = Buffer.alloc(5 * Math.floor(bytes / 10), Buffer.of(0x70, 2, 0, 1, 0))
  const extensions = sized(
    ...[uint16(43), sized(Buffer.of(2, 3, 4))],
    ...[uint16(10), sized(sized(groups, uint16(X25519, 0x7002)))],
    ...[uint16(13), sized(sized(uint16(0x804, 0x403)))],
    ...[uint16(51), sized(sized(shares))],
  )
  const start = [uint16(0x303), Buffer.alloc(32, 1), Buffer.of(0)]
  const body = sized(...start, sized(uint16(0x1302)), Buffer.of(1, 0), extensions)
  const message = Buffer.concat([Buffer.of(1, 0), body])
  const records: Buffer[] = []
  for (let at = 0; at < message.length; at += 16_384)
    records.push(Buffer.of(HANDSHAKE, 3, 3), sized(message.subarray(at, at + 16_384)))
  return Buffer.concat(records)
}

export async function plainSocket(port: number): Promise<Socket> {
  const socket = connect({ port, host: '127.0.0.1' }).on('error', () => undefined)
  await once(socket, 'connect')
  return socket
}

/** @returns the next chunk after the bytes are sent; an empty one if the socket is closed */
export function answerOf(socket: Socket, bytes: Buffer): Promise<Buffer> {
  return new Promise((resolve) => {
    if (socket.destroyed) resolve(Buffer.alloc(0))
    socket.once('data', resolve).once('close', () => resolve(Buffer.alloc(0)))
    socket.write(bytes)
  })
}

/** A client of TLS, and the socket below it. */
export interface HeldTls {
  readonly socket: Socket
  readonly tls: TLSSocket
  /** Writes that still reach the socket. */
  passes: number
  /** The others. */
  readonly kept: Buffer[]
}

export async function holdTls(
  port: number,
  options: ConnectionOptions,
  passes = Infinity,
): Promise<HeldTls> {
  const socket = await plainSocket(port)
  const held = { socket, passes, kept: [] as Buffer[] }
  const between = new Duplex({
    read: () => undefined,
    write: (chunk: Buffer, _encoding, done) => {
      if (held.passes-- > 0) socket.write(chunk)
      else if (chunk.length > 0) held.kept.push(chunk)
      done()
    },
  })
  socket.on('data', (chunk) => between.push(chunk)).on('close', () => between.destroy())
  const tls = connectTls({ socket: between, rejectUnauthorized: false, ...options })
  return Object.assign(held, { tls: tls.on('error', () => undefined).resume() })
}

/** A session of TLS 1.3 whose records are made here. They are to be written to `socket` in that order. */
export class HandMadeTls {
  readonly socket: Socket
  /** Only to be read. */
  readonly tls: TLSSocket
  #keys: Keys
  #sequence = 0

  private constructor({ socket, tls }: HeldTls, secret: Buffer) {
    this.socket = socket
    this.tls = tls
    this.#keys = keysOf(secret)
  }

  static async connect(port: number): Promise<HandMadeTls> {
    const held = await holdTls(port, { ciphers: 'TLS_AES_256_GCM_SHA384' })
    let secret = Buffer.alloc(0)
    held.tls.on('keylog', (line) => {
      const [name, , hex = ''] = String(line).trim().split(' ')
      if (name === 'CLIENT_TRAFFIC_SECRET_0') secret = Buffer.from(hex, 'hex')
    })
    // The server has completed the handshake then, too.
    await once(held.tls, 'session')
    return new HandMadeTls(held, secret)
  }

  data(bytes: Buffer): Buffer {
    return this.#record(APPLICATION_DATA, bytes)
  }

  keyUpdate(): Buffer {
    const record = this.#record(HANDSHAKE, KEY_UPDATE)
    this.#keys = keysOf(expanded(this.#keys.secret, 'traffic upd', 48))
    this.#sequence = 0
    return record
  }

  /** The start of a message of the handshake. */
  halfKeyUpdate(): Buffer {
    return this.#record(HANDSHAKE, KEY_UPDATE.subarray(0, -1))
  }

  #record(type: number, content: Buffer): Buffer {
    const nonce = Buffer.from(this.#keys.iv)
    nonce.writeInt32BE(nonce.readInt32BE(8) ^ this.#sequence++, 8)
    const inner = Buffer.concat([content, Buffer.of(type)])
    const header = Buffer.concat([
      Buffer.of(APPLICATION_DATA, 3, 3),
      uint16(inner.length + TAG_BYTES),
    ])
    const cipher = createCipheriv('aes-256-gcm', this.#keys.key, nonce).setAAD(header)
    return Buffer.concat([header, cipher.update(inner), cipher.final(), cipher.getAuthTag()])
  }
}

type Keys = Readonly<Record<'iv' | 'key' | 'secret', Buffer>>

function keysOf(secret: Buffer): Keys {
  return { secret, key: expanded(secret, 'key', 32), iv: expanded(secret, 'iv', 12) }
}

/** HKDF-Expand-Label of RFC 8446, 7.1, without a context. */
function expanded(secret: Buffer, label: string, length: number): Buffer {
  const name = Buffer.from(`tls13 ${label}`)
  const info = Buffer.concat([uint16(length), Buffer.of(name.length), name, Buffer.of(0, 1)])
  return createHmac('sha384', secret).update(info).digest().subarray(0, length)
}
