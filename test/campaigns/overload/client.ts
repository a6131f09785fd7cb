import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { readResponse, writeRequest } from '../../../src/kafka/protocol/frame.ts'
import type { Message } from '../../../src/kafka/protocol/message.ts'
import { SASL_AUTHENTICATE_REQUEST } from '../../../src/kafka/protocol/messages/sasl-authenticate-request.ts'
import { SASL_AUTHENTICATE_RESPONSE } from '../../../src/kafka/protocol/messages/sasl-authenticate-response.ts'
import { SASL_HANDSHAKE_REQUEST } from '../../../src/kafka/protocol/messages/sasl-handshake-request.ts'
import { SASL_HANDSHAKE_RESPONSE } from '../../../src/kafka/protocol/messages/sasl-handshake-response.ts'

const SIZE_BYTES = 4

export interface Exchange<Request, Response> {
  readonly request: Message<Request>
  readonly response: Message<Response>
}

/** A connection that sends whatever an attack wants, one request at a time. */
export class AttackClient {
  readonly socket: Socket
  #chunks: Buffer[] = []
  #bytes = 0
  #changed: () => void = () => undefined

  private constructor(socket: Socket) {
    this.socket = socket
    socket.on('data', (chunk: Buffer) => {
      this.#chunks.push(chunk)
      this.#bytes += chunk.length
      this.#changed()
    })
    socket.on('error', () => undefined)
    socket.on('close', () => this.#changed())
  }

  static async connect(port: number, tls = false): Promise<AttackClient> {
    const address = { port, host: '127.0.0.1' }
    const socket = tls ? connectTls({ ...address, rejectUnauthorized: false }) : connect(address)
    await once(socket, tls ? 'secureConnect' : 'connect')
    return new AttackClient(socket)
  }

  get isClosed(): boolean {
    return this.socket.destroyed
  }

  close(): void {
    this.socket.destroy()
  }

  /** @returns undefined if the broker closes the connection */
  async call<Request, Response>(
    { request, response }: Exchange<Request, Response>,
    apiVersion: number,
    value: Request,
  ): Promise<Response | undefined> {
    this.socket.write(frameOf(request, apiVersion, value))
    const frame = await this.receive()
    return frame === undefined ? undefined : readResponse(response, frame, apiVersion).value
  }

  /** The next frame without its size; undefined if the broker closes the connection. */
  async receive(): Promise<Buffer | undefined> {
    for (;;) {
      if ((this.#chunks[0]?.length ?? 0) < SIZE_BYTES) this.#join()
      const [first] = this.#chunks
      if (first !== undefined && first.length >= SIZE_BYTES) {
        const end = SIZE_BYTES + first.readInt32BE(0)
        if (this.#bytes >= end) {
          const all = this.#join()
          this.#chunks = [all.subarray(end)]
          this.#bytes -= end
          return all.subarray(SIZE_BYTES, end)
        }
      }
      if (this.isClosed) return undefined
      await new Promise<void>((resolve) => {
        this.#changed = resolve
      })
    }
  }

  #join(): Buffer {
    const all = Buffer.concat(this.#chunks)
    this.#chunks = [all]
    return all
  }

  async login(password: string): Promise<boolean> {
    const handshake = { request: SASL_HANDSHAKE_REQUEST, response: SASL_HANDSHAKE_RESPONSE }
    const authenticate = {
      request: SASL_AUTHENTICATE_REQUEST,
      response: SASL_AUTHENTICATE_RESPONSE,
    }
    await this.call(handshake, 1, { mechanism: 'PLAIN' })
    const authBytes = Buffer.from(`\0alice\0${password}`)
    return (await this.call(authenticate, 2, { authBytes }))?.errorCode === 0
  }
}

export function frameOf<Request>(
  message: Message<Request>,
  apiVersion: number,
  value: Request,
): Buffer {
  return writeRequest(message, { apiVersion, correlationId: 1, clientId: 'attack' }, value)
}
