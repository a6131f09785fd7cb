/**
 * The main loop of the worker thread that sends file ranges to sockets with sendfile(2), and the
 * messages that it exchanges with storage/transfer/sendfile-thread.ts. The loop sleeps in poll(2),
 * so the main thread wakes it for a new message by writing to an eventfd.
 */
import { readSync } from 'node:fs'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { freeBuffer } from '../../base/platform/free-buffer.ts'
import {
  POLL_ENTRY_BYTES,
  polledEvents,
  POLLIN,
  POLLOUT,
  writePollEntry,
} from '../../base/platform/linux.ts'
import type { Sendfile, Sent } from './sendfile.ts'

/** One part of a job: a range of a file, by its descriptor, or bytes in memory. */
export type SendfilePart =
  | { readonly fd: number; readonly position: number; readonly length: number }
  | Uint8Array

/**
 * A command to the loop. A job's descriptors must stay open until its end is reported. Its bytes
 * belong to the loop, which frees them.
 */
export type SendfileCommand =
  | {
      readonly kind: 'send'
      readonly id: number
      readonly socket: number
      readonly parts: readonly SendfilePart[]
    }
  | { readonly kind: 'cancel'; readonly id: number }
  | { readonly kind: 'stop' }

/** How a job ended. */
export interface SendfileEnd {
  readonly id: number
  readonly bytesSent: number
  /** `short` means that a file ended before its range did. */
  readonly outcome: 'sent' | 'cancelled' | 'short' | { readonly errno: number }
  /** The index of the part in which the job ended. `at` is the byte position in that part. */
  readonly part: number
  readonly at: number
}

/** The system calls that the loop needs. */
export type SendfileCalls = Pick<Sendfile, 'sendFile' | 'sendBytes' | 'poll'>

/** The most bytes that are sent to one socket before the others get a turn. */
const TURN_BYTES = 1024 * 1024
/**
 * The longest sleep in poll. It is limited because a thread that sleeps in a system call cannot be
 * terminated.
 */
const MAX_SLEEP_MS = 200
const EVENTFD_BYTES = 8
/**
 * Buffers of at least this size are freed explicitly, because the thread creates so few objects
 * that V8 may not collect garbage for many minutes.
 */
const MIN_FREED_BYTES = 1024

interface Job {
  readonly id: number
  readonly socket: number
  readonly parts: readonly SendfilePart[]
  part: number
  /** The number of bytes of the current part that have been sent. */
  at: number
  bytesSent: number
}

/**
 * Sends to many sockets from one thread. Each socket that accepts bytes gets a turn, and one poll
 * watches those that are full. When all are full, the loop sleeps until one has space or a new
 * command arrives.
 */
export class SendfileLoop {
  readonly #calls: SendfileCalls
  readonly #wakeFd: number
  readonly #nextCommand: () => SendfileCommand | undefined
  readonly #onJobEnd: (end: SendfileEnd) => void
  #ready: Job[] = []
  #full: Job[] = []
  #polled = zeroedBuffer(POLL_ENTRY_BYTES * 16)
  readonly #wakeCounter = zeroedBuffer(EVENTFD_BYTES)
  #isStopped = false

  /**
   * @param params.wakeFd an eventfd that is written to after a command was put where `nextCommand`
   * finds it
   * @param params.onJobEnd called when a job has ended
   */
  constructor(params: {
    readonly calls: SendfileCalls
    readonly wakeFd: number
    readonly nextCommand: () => SendfileCommand | undefined
    readonly onJobEnd: (end: SendfileEnd) => void
  }) {
    this.#calls = params.calls
    this.#wakeFd = params.wakeFd
    this.#nextCommand = params.nextCommand
    this.#onJobEnd = params.onJobEnd
  }

  take(command: SendfileCommand): void {
    switch (command.kind) {
      case 'send': {
        const { id, socket, parts } = command
        this.#ready.push({ id, socket, parts, part: 0, at: 0, bytesSent: 0 })
        break
      }
      case 'cancel':
        this.#cancel(command.id)
        break
      case 'stop':
        this.#isStopped = true
    }
  }

  /** Sends until no job is left, or the loop is stopped. */
  run(): void {
    while (!this.#isStopped && this.#ready.length + this.#full.length > 0) {
      this.#takeTurns()
      if (this.#ready.length + this.#full.length > 0) this.#poll()
    }
  }

  #cancel(id: number): void {
    for (const jobs of [this.#ready, this.#full]) {
      const index = jobs.findIndex((job) => job.id === id)
      const [job] = index < 0 ? [] : jobs.splice(index, 1)
      if (job !== undefined) this.#end(job, 'cancelled')
    }
  }

  #takeTurns(): void {
    const jobs = this.#ready
    this.#ready = []
    for (const job of jobs) {
      const state = this.#takeTurn(job)
      if (state === 'ready') this.#ready.push(job)
      else if (state === 'full') this.#full.push(job)
      else this.#end(job, state)
    }
  }

  /**
   * Sends up to `TURN_BYTES` of a job. Returns the job's outcome if it has ended, and otherwise
   * whether the socket is `ready` for more or `full`.
   */
  #takeTurn(job: Job): SendfileEnd['outcome'] | 'ready' | 'full' {
    let left = TURN_BYTES
    for (;;) {
      const part = job.parts[job.part]
      if (part === undefined) return 'sent'
      const rest = part.length - job.at
      if (rest > 0) {
        if (left === 0) return 'ready'
        const wanted = Math.min(rest, left)
        const sent = this.#send(job, part, wanted)
        if (sent === 'full') return 'full'
        if (typeof sent !== 'number') return sent
        if (sent === 0) return 'short'
        left -= sent
        job.at += sent
        job.bytesSent += sent
        // The socket took less than it was offered. Either it is full, or the next call finds the
        // file at its end.
        if (sent < wanted) return 'full'
      }
      if (job.at < part.length) continue
      job.part++
      job.at = 0
    }
  }

  #send(job: Job, part: SendfilePart, wanted: number): Sent {
    if (!(part instanceof Uint8Array)) {
      return this.#calls.sendFile(job.socket, part.fd, part.position + job.at, wanted)
    }
    const more = job.part < job.parts.length - 1
    return this.#calls.sendBytes(job.socket, part.subarray(job.at, job.at + wanted), more)
  }

  #end({ id, bytesSent, parts, part, at }: Job, outcome: SendfileEnd['outcome']): void {
    this.#onJobEnd({ id, bytesSent, outcome, part, at })
    for (const each of parts) if (each instanceof Uint8Array) freeBuffer(each, MIN_FREED_BYTES)
  }

  /**
   * Finds out which full sockets have space again, and accepts new commands. It sleeps if no socket
   * is ready.
   */
  #poll(): void {
    const jobs = this.#full
    const bytes = (jobs.length + 1) * POLL_ENTRY_BYTES
    if (this.#polled.length < bytes) this.#polled = zeroedBuffer(bytes * 2)
    const entries = this.#polled.subarray(0, bytes)
    writePollEntry(entries, 0, this.#wakeFd, POLLIN)
    jobs.forEach((job, i) => {
      writePollEntry(entries, i + 1, job.socket, POLLOUT)
    })
    this.#calls.poll(entries, this.#ready.length > 0 ? 0 : MAX_SLEEP_MS)
    this.#full = []
    jobs.forEach((job, i) => {
      // An error on a socket counts as space, so that the next send reports it.
      if (polledEvents(entries, i + 1) === 0) this.#full.push(job)
      else this.#ready.push(job)
    })
    if (polledEvents(entries, 0) !== 0) this.#takeCommands()
  }

  #takeCommands(): void {
    // The eventfd is reset before the commands are read, so that a command that arrives in between
    // wakes the loop again.
    readSync(this.#wakeFd, this.#wakeCounter, 0, EVENTFD_BYTES, null)
    for (let command = this.#nextCommand(); command !== undefined; command = this.#nextCommand()) {
      this.take(command)
    }
  }
}
