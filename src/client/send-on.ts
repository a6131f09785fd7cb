import { setImmediate as nextTurn } from 'node:timers/promises'
import type * as Library from '@platformatic/kafka'
import type { Connection } from '@platformatic/kafka'
import { apiByKey } from '../protocol/api-keys.ts'
import { requestHeaderVersion, responseHeaderVersion } from '../protocol/frame.ts'
import { MalformedMessageError } from '../protocol/malformed-message-error.ts'
import { ProtocolReader } from '../protocol/reader.ts'
import { ProtocolWriter } from '../protocol/writer.ts'
import type { Exchange } from './exchanges.ts'
import { refusal } from './refusal.ts'

/** Of an answer that came in pieces. */
const COPIED_PER_TURN = 4 * 1024 * 1024

/** The versions of each api that a node serves, by its key; both ends are included. */
export type ServedVersions = ReadonlyMap<number, { readonly min: number; readonly max: number }>

/** The newest version of a request that both sides know. @param address for the error */
export function commonVersion<Q, A>(
  served: ServedVersions,
  { request, lastVersion, firstVersion }: Exchange<Q, A>,
  address: string,
): number {
  const theirs = served.get(request.apiKey)
  const version = Math.min(theirs?.max ?? -1, lastVersion)
  const least = firstVersion ?? request.versions[0]
  if (theirs !== undefined && version >= theirs.min && version >= least) return version
  throw refusal(
    'UNSUPPORTED_VERSION',
    `${address} and kafkats have no version of ${request.name} in common`,
  )
}

/** Returns what to wait for if other work is to have a turn. */
export type Pause = () => Promise<void> | undefined

/**
 * Sends a request over a connection of the library, in our own codecs. Rejects with the library's error.
 * @param pause asked before each piece of the answer is decoded
 */
export async function sendOn<Q, A>(
  { Writer }: typeof Library,
  connection: Connection,
  { request, response }: Exchange<Q, A>,
  version: number,
  value: Q,
  pause?: Pause,
): Promise<A> {
  const writer = new ProtocolWriter()
  request.write(writer, value, version)
  const bytes = writer.view()
  const api = apiByKey(request.apiKey)
  if (api === undefined) throw new Error(`${request.name} is not a request`)
  const chunks = await new Promise<Buffer[]>((resolve, reject) => {
    connection.send<Buffer[]>(
      request.apiKey,
      version,
      () => Writer.create().append(bytes),
      (_correlationId, _apiKey, _apiVersion, reader) => reader.buffer.buffers,
      requestHeaderVersion(api, version) === 2,
      responseHeaderVersion(api, version) === 1,
      (error, answer) => {
        if (answer !== undefined && error === null) return resolve(answer)
        // The library only says that the connection is closed.
        const { errored } = connection.socket
        reject(
          errored instanceof MalformedMessageError ? errored : (error ?? new Error('no answer')),
        )
      },
    )
  })
  const reader = new ProtocolReader(await joined(chunks.splice(0)))
  if (pause === undefined) return response.read(reader, version)
  for (;;) {
    await pause()
    const answer = reader.readSome(response.read, version)
    if (answer !== undefined) return answer
  }
}

async function joined(chunks: readonly Buffer[]): Promise<Buffer> {
  if (chunks.length === 1 && chunks[0] !== undefined) return chunks[0]
  const whole = Buffer.allocUnsafe(chunks.reduce((sum, { length }) => sum + length, 0))
  let [at, pausedAt] = [0, 0]
  for (const chunk of chunks) {
    at += chunk.copy(whole, at)
    if (at - pausedAt < COPIED_PER_TURN) continue
    pausedAt = at
    await nextTurn()
  }
  return whole
}
