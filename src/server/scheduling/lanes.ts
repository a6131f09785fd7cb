/**
 * Declares every lane of the broker. A lane is a queue of one kind of work that waits for the event
 * loop.
 *
 * The broker has one event loop where Kafka has pools of threads. When the loop is busy, work waits
 * in a lane, and all lanes that have work get equal time (base/concurrency/scheduler.ts). A flood
 * of one kind of work therefore delays only its own kind. Add a lane when thousands of items of a
 * new kind can become ready at once; test/tidy.test.ts allows no other file of the broker to create
 * one. The engine has one more, for appends that have waited for the disk
 * (base/concurrency/serial-queue.ts).
 */
import { type Lane, SCHEDULER } from '../../base/concurrency/scheduler.ts'
import type { Api } from '../../kafka/protocol/api-keys.ts'

export const LANES = {
  // Sockets

  /** Reads of the rest of a frame that did not arrive in one piece. */
  reading: SCHEDULER.lane('reading'),
  /** The next piece of a response that is too large for one write. */
  sending: SCHEDULER.lane('sending'),
  /** The cleanup of closed connections, of which a network failure causes thousands at once. */
  closing: SCHEDULER.lane('closing'),
  /** The rest of the periodic check of all connections for timeouts. */
  sweep: SCHEDULER.lane('sweep'),
  /** The next piece of a response to `/metrics`. */
  metrics: SCHEDULER.lane('metrics'),
  /** Reads of `_schemas` for the schema registry's thread. */
  registry: SCHEDULER.lane('registry'),

  // TLS and SASL

  /** Checks of whether a ClientHello is complete. They are cheap, but a hello may come in many reads. */
  hellos: SCHEDULER.lane('hellos'),
  /** TLS handshakes, whose public-key operations would otherwise delay established connections. */
  handshakes: SCHEDULER.lane('handshakes'),
  /** Decryption of reads below 1 KiB, so that a heartbeat does not wait behind producers' batches. */
  shortDecryptions: SCHEDULER.lane('short decryptions'),
  /**
   * Decryption of short reads on connections that had been silent, so that many waking together do
   * not delay active ones.
   */
  wakingDecryptions: SCHEDULER.lane('waking decryptions'),
  /** Decryption of longer reads, which are mostly produce requests. */
  longDecryptions: SCHEDULER.lane('long decryptions'),
  /** Decryption of reads with many tiny TLS records or with control records, which cost more per byte. */
  denseDecryptions: SCHEDULER.lane('dense decryptions'),
  /** The start of the next password check. Checks run one at a time. */
  logins: SCHEDULER.lane('logins'),
  /** Responses to failed logins, after `connection.failed.authentication.delay.ms`. */
  failedLogins: SCHEDULER.lane('failed logins'),

  // Delayed requests. server/scheduling/fetch-lanes.ts chooses the lanes of a fetch.

  /** Attempts to complete delayed operations that have no lane of their own, such as acks=all. */
  purgatory: SCHEDULER.lane('purgatory'),
  /** The registration in the purgatory of a request that waits for more than 1,000 partitions. */
  outcomes: SCHEDULER.lane('outcomes'),
  /** Attempts to complete DeleteRecords. Every append triggers one, and producers must not wait behind them. */
  deletionRetries: SCHEDULER.lane('deletion retries'),
  /** Consumers' fetches of logs whose recent reads were slow, for example because they came from the disk. */
  slowReads: SCHEDULER.lane('slow reads'),
  /** Waiting fetches of up to 100 partitions. */
  fetch: waitingFetchLanes('fetch'),
  /** Waiting fetches of more partitions, each of which takes longer to complete. */
  largeFetch: waitingFetchLanes('wide fetch'),

  // Transactions

  /** The writing of transaction markers, which may go to thousands of partitions. */
  markers: SCHEDULER.lane('markers'),
  /** Further attempts to write markers that failed. */
  markerRetries: SCHEDULER.lane('marker retries'),
  /** The rest of a verification that takes more than one time slice, because it has many partitions. */
  largeVerifications: SCHEDULER.lane('wide verifications'),
  /** Verifications that are repeated while the producer's previous transaction is still completing. */
  verificationRetries: SCHEDULER.lane('verification retries'),

  // Brokers of a cluster

  /** Produce requests whose transaction a coordinator has just verified. One response releases many. */
  verification: SCHEDULER.lane('verification'),
  /** A follower's appends of the batches that it has fetched from a leader. */
  copying: SCHEDULER.lane('copying'),

  // Work that no request has asked for

  /** Timers that are due, such as session and transaction timeouts. Thousands may expire together. */
  timers: SCHEDULER.lane('timers'),
  /** Retention, compaction, opening logs, replaying metadata and matching topic patterns. */
  background: SCHEDULER.lane('background'),
} as const

function waitingFetchLanes(kind: string): Record<'retries' | 'sizes' | 'expiries', Lane> {
  return {
    /** Further attempts to complete a consumer's fetch after an earlier append did not. */
    retries: SCHEDULER.lane(`${kind} retries`),
    /** Attempts to complete a fetch whose `fetch.min.bytes` is above 1. Most fail, so they get less time. */
    sizes: SCHEDULER.lane(`${kind} sizes`, { share: 1 / 4 }),
    /** Responses to consumers whose `fetch.max.wait.ms` has passed. */
    expiries: SCHEDULER.lane(`${kind} expiries`),
  }
}

// Requests. Each API has three families of lanes, among which
// server/scheduling/request-admission.ts chooses.

/**
 * The number of API keys with separate lanes. Higher keys belong to no API of Kafka, and share a
 * lane.
 */
const API_KEYS = 128

/**
 * Returns the lane in which a request starts, and in which its later steps and its response wait.
 * Requests of one API share a lane if they are in the same size class: below 256 bytes, 2 KiB, 16
 * KiB, 128 KiB, or larger. A request with more than 100 elements moves on to that lane's `large`
 * lane.
 *
 * @param isFirst whether this is the connection's first request of the API. First requests have
 * separate lanes, so that many clients connecting at once do not delay established ones.
 */
export function requestLane(apiKey: number, bytes: number, isFirst = false): Lane {
  let sizeClass = 0
  while (sizeClass < 4 && bytes >= 256 << (3 * sizeClass)) sizeClass++
  // Pack the size class, `isFirst` and the API key into one number, which identifies the lane.
  return SCHEDULER.lane(
    (2 * sizeClass + Number(isFirst)) * API_KEYS + Math.min(apiKey, API_KEYS - 1),
  )
}

/**
 * Returns an API's lane for requests that are short but expensive, such as a search by timestamp.
 * See `RequestCost.takesLong`.
 */
export function longRequestLane({ name }: Api): Lane {
  return SCHEDULER.lane(`long ${name}`)
}

/**
 * Returns an API's lane for requests that list all topics, groups or the like, which runs one at a
 * time. See `RequestCost.listsAll`.
 */
export function listingLane({ name }: Api): Lane {
  return SCHEDULER.lane(`lists of ${name}`, { maxBegun: 1 })
}
