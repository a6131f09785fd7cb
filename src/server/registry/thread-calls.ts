/**
 * The schema registry runs in a worker thread of the broker. This file defines the calls that each
 * of the two threads serves for the other, and sends them over a message port.
 */
import type { TlsOptions } from 'node:tls'
import type { MessagePort } from 'node:worker_threads'
import { messageOf } from '../../base/platform/system-errors.ts'
import type { SchemasRecord, SchemasSnapshot } from '../../kafka/internal-topics/schemas/records.ts'
import type { CompatibilityLevel } from './options.ts'

/** How far the registry has read `_schemas`. */
export interface TopicPosition {
  /**
   * An opaque token for the log that was read. It changes when the records that were read may be
   * gone, and reading then starts over.
   */
  readonly history: string
  readonly offset: bigint
}

/**
 * The committed batches after a position, or from the start of the log if that position's `history`
 * is out of date.
 */
export interface CommittedBatches {
  readonly position: TopicPosition
  /** The raw batches, which are not checked or decompressed yet. */
  readonly batches: readonly Uint8Array[]
  readonly isLast: boolean
  /** The reason why records are missing, if any are. */
  readonly damage?: string | undefined
}

/** The calls that the broker's thread serves for the registry. */
export interface BrokerCalls {
  /**
   * Reads the next batches of `_schemas`. Resolves to a sentence with the reason while the topic
   * cannot be read.
   */
  read(from: TopicPosition): Promise<CommittedBatches | string>
  /** Resolves when the topic exists, and all records in it are committed. */
  prepareWrite(): Promise<void>
  /**
   * Appends records to `_schemas`. Resolves to undefined when they are committed, or to an error
   * message if one is too large.
   */
  append(records: readonly SchemasRecord[]): Promise<string | undefined>
  logIn(user: string, password: string, address: string): Promise<boolean>
  may(operation: 'read' | 'write', user: string, address: string): Promise<boolean>
  warn(text: string): Promise<void>
}

/** The calls that the registry's thread serves for the broker. */
export interface RegistryCalls {
  /** Resolves to the bound port. */
  listen(): Promise<number>
  reset(): Promise<void>
}

export interface RegistrySetup {
  readonly host: string
  readonly port: number
  readonly advertisedHost: string
  readonly tls: TlsOptions | undefined
  readonly hasUsers: boolean
  readonly hasAuthorizer: boolean
  readonly maxConnections: number
  readonly readOnly: boolean
  readonly compatibility: CompatibilityLevel
  /**
   * Schemas that were read beforehand, which the registry serves instead of reading the broker's
   * log.
   */
  readonly snapshot: SchemasSnapshot | undefined
}

type Message = { readonly id: number } & (
  | { readonly name: string; readonly args: unknown[] }
  | { readonly result: unknown }
  | { readonly error: { readonly message: string } }
)

/** Serves `own` to the other end of a port, and returns that end's methods. They reject once the port is closed. */
export function connect<Other extends object>(
  port: MessagePort,
  own: BrokerCalls | RegistryCalls,
): Other {
  const waiting = new Map<number, { resolve(result: unknown): void; reject(error: Error): void }>()
  let lastId = 0
  let closed: Error | undefined
  const serve = async (id: number, name: string, args: unknown[]): Promise<void> => {
    try {
      const method = Reflect.get(own, name) as (...given: unknown[]) => unknown
      port.postMessage({ id, result: await method(...args) })
    } catch (error) {
      // A cloned error would lose the fields of a system error.
      const { code, errno, syscall, port: bound } = error as Record<string, unknown>
      port.postMessage({
        id,
        error: { message: messageOf(error), code, errno, syscall, port: bound },
      })
    }
  }
  port.on('message', (message: Message) => {
    if ('name' in message) return void serve(message.id, message.name, message.args)
    if ('result' in message) waiting.get(message.id)?.resolve(message.result)
    else
      waiting
        .get(message.id)
        ?.reject(Object.assign(new Error(message.error.message), message.error))
    waiting.delete(message.id)
  })
  port.once('close', () => {
    closed = new Error('the schema registry has stopped')
    for (const each of waiting.values()) each.reject(closed)
  })
  const call = (name: string, ...args: unknown[]): Promise<unknown> =>
    new Promise((resolve, reject) => {
      if (closed !== undefined) throw closed
      waiting.set(++lastId, { resolve, reject })
      port.postMessage({ id: lastId, name, args })
    })
  return new Proxy({} as Other, { get: (_, name: string) => call.bind(undefined, name) })
}
