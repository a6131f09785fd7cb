import { Socket } from 'node:net'
import type { Writable } from 'node:stream'
import {
  ConnectionLostError,
  TransferCancelledError,
  type KafkatsError,
} from '../../base/errors.ts'
import { errorCodeOf } from '../../base/platform/system-errors.ts'

/**
 * Wraps the Writable of one `transfer` (storage/transfer/transfer.ts). It counts the bytes sent,
 * and tracks whether the transfer is stopped, either because its signal was aborted (`cancelled`)
 * or because the stream failed or closed (`lost`).
 */
export class TransferTarget {
  readonly stream: Writable
  readonly #signal: AbortSignal | undefined
  #end: 'cancelled' | 'lost' | undefined
  #error: Error | undefined
  #wake: (() => void) | undefined
  /** The number of bytes that have been handed to the stream or its socket. */
  bytesSent = 0

  constructor(stream: Writable, signal: AbortSignal | undefined) {
    this.stream = stream
    this.#signal = signal
    stream.on('error', this.#onError)
    stream.on('close', this.#onClose)
    signal?.addEventListener('abort', this.#onAbort)
    if (signal?.aborted === true) this.#stop('cancelled')
    // A destroyed or ended stream emits no more events, so it is detected here.
    else if (!stream.writable) this.#stop('lost')
  }

  /** Whether the transfer was cancelled or the stream lost, so that nothing more may be sent. */
  get isStopped(): boolean {
    return this.#end !== undefined
  }

  /**
   * Sets the one callback that runs when the transfer is stopped. It runs at once if the transfer
   * is stopped already.
   */
  set onStop(wake: (() => void) | undefined) {
    this.#wake = wake
    if (wake !== undefined && this.isStopped) wake()
  }

  /**
   * Resolves with the value that `begin` passes to its argument, or with undefined if the transfer
   * is stopped first.
   */
  until<T>(begin: (resolve: (value: T) => void) => void): Promise<T | undefined> {
    return new Promise((resolve) => {
      this.onStop = () => {
        resolve(undefined)
      }
      if (!this.isStopped) begin(resolve)
    })
  }

  /**
   * Stops the transfer because the receiver has gone, as a failed write or an event of the stream
   * has shown.
   */
  lose(cause: Error | undefined): void {
    this.#error ??= cause
    this.#stop('lost')
  }

  /** The error with which a stopped transfer rejects. */
  get error(): KafkatsError {
    const { bytesSent } = this
    if (this.#end === 'cancelled') {
      return new TransferCancelledError(`cancelled after ${bytesSent} bytes`, {
        bytesSent,
        cause: this.#signal?.reason,
      })
    }
    const code = this.#error === undefined ? undefined : errorCodeOf(this.#error)
    const reason = code === undefined ? '' : ` (${code})`
    return new ConnectionLostError(
      `the receiver closed the connection after ${bytesSent} bytes${reason}`,
      {
        bytesSent,
        cause: this.#error,
      },
    )
  }

  /**
   * Waits until the socket is connected and all earlier writes to it have left Node's buffer, or
   * until the transfer is stopped.
   */
  async settle(): Promise<void> {
    const { stream } = this
    if (stream instanceof Socket && stream.connecting) {
      await this.until<void>((resolve) => stream.once('connect', resolve))
    }
    while (!this.isStopped && stream.writableLength > 0) {
      // The callback of an empty write runs after the buffered writes, even if they are too small
      // to cause a `drain` event.
      await this.until<void>((resolve) => {
        stream.write('', () => {
          resolve()
        })
      })
    }
  }

  /** Removes this object's listeners from the stream and the signal. */
  release(): void {
    this.#wake = undefined
    this.#signal?.removeEventListener('abort', this.#onAbort)
    this.stream.off('close', this.#onClose)
    // A lost stream emits its `error` event after the write has failed, and may have no other
    // listener, so this one stays.
    if (this.#end !== 'lost') this.stream.off('error', this.#onError)
  }

  #stop(end: 'cancelled' | 'lost'): void {
    this.#end ??= end
    this.#wake?.()
  }

  readonly #onError = (error: Error): void => {
    this.lose(error)
  }

  readonly #onClose = (): void => {
    this.lose(undefined)
  }

  readonly #onAbort = (): void => {
    this.#stop('cancelled')
  }
}
