import { createWriteStream } from 'node:fs'
import type { Writable } from 'node:stream'
import { escapeLine } from '../base/text/escape.ts'

const MAX_LINES = 20
const WINDOW_MS = 10_000
const MAX_LENGTH = 500
/** Node keeps in memory what the reader of a pipe does not take. */
const MAX_UNREAD_BYTES = 8 * 1024 * 1024

/** `plain` is the message alone, `text` has time and level before it, `json` is an object a line. */
export const LOG_FORMATS = ['plain', 'text', 'json'] as const

export type LogFormat = (typeof LOG_FORMATS)[number]

export type LogLevel = 'info' | 'warn' | 'error'

/**
 * Lines on stderr of a command that runs indefinitely: clients must not be able to fill a disk. In ten seconds the first 20
 * lines are printed, then the number of the rest.
 */
export class LogLines {
  #write: (line: string) => void
  readonly #now: () => number
  #windowStart = -Infinity
  #count = 0
  format: LogFormat = 'plain'

  constructor(write: (line: string) => void = writeUnlessUnread, now: () => number = Date.now) {
    this.#write = write
    this.#now = now
  }

  /** From now on another thread writes to a terminal. Node would wait for one that stands still, after Ctrl-S or over a dead link. */
  stopWaiting(): void {
    const { isTTY, fd } = process.stderr
    if (!isTTY) return
    const terminal = createWriteStream('', { fd, autoClose: false }).on(
      'error',
      () => (this.#write = writeUnlessUnread),
    )
    this.#write = (line) => writeUnlessUnread(line, terminal)
  }

  /** One line; line ends and control characters in it are shown as such. */
  say(text: string, level: LogLevel = 'warn'): void {
    const now = this.#now()
    if (Math.abs(now - this.#windowStart) >= WINDOW_MS) {
      this.end()
      this.#windowStart = now
      this.#count = 0
    }
    this.#count++
    if (this.#count > MAX_LINES) return
    const line = oneLine(text)
    this.tell(line.length > MAX_LENGTH ? `${line.slice(0, MAX_LENGTH)}…` : line, level)
  }

  /** A line that is neither counted nor cut. */
  tell(text: string, level: LogLevel = 'info'): void {
    this.#write(`${this.#formatted(oneLine(text), level)}\n`)
  }

  /** Reports what was left out, if anything was. */
  end(): void {
    const left = this.#count - MAX_LINES
    if (left > 0) this.tell(`… and ${left} more lines like these`, 'warn')
    this.#count = 0
  }

  #formatted(message: string, level: LogLevel): string {
    if (this.format === 'plain') return message
    const time = new Date(this.#now()).toISOString()
    return this.format === 'json'
      ? JSON.stringify({ time, level, message })
      : `${time} ${level.toUpperCase().padEnd(5)} ${message}`
  }
}

function writeUnlessUnread(line: string, to: Writable = process.stderr): void {
  if (to.writableLength < MAX_UNREAD_BYTES) to.write(line)
}

function oneLine(text: string): string {
  return escapeLine(text.replaceAll('\n', ' '))
}
