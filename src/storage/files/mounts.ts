import type { Steps } from '../../base/concurrency/steps.ts'
import type { FileSystem } from './file-system.ts'
import { findLayer, ForwardingFileSystem } from './forwarding.ts'

/** Where a partition directory, or a file in it, comes from. */
export interface LogOrigin {
  /** Each read takes a request to a bucket. */
  readonly isOverNetwork: boolean
  /** The path of the archive that holds it. */
  readonly archive?: string | undefined
  /** The path as the user would write it. Joining paths spoils the URL of a bucket. */
  readonly displayPath?: string
  /**
   * The stream or the renamed file that is shown under Kafka's name. Without `hasOffset`, the
   * offset in that name is made up.
   */
  readonly looseFile?: { readonly hasOffset: boolean; readonly shown: string } | undefined
  /** The partition directory was made of several renamed files. */
  readonly isJoined: boolean
  /** Defined for a partition directory with segments from tiered storage. Asking may take requests. */
  readonly remotePart?: RemotePart | undefined
  /** Defined for a file of such a segment. A `.log` file knows its largest timestamp unread. */
  readonly remoteFile?: { object?: string | undefined; maxTimestamp?(): bigint } | undefined
  /** The files of the private keys that decrypt tiered storage. */
  readonly keyFiles?: readonly string[]
}

/** What a partition directory shows of tiered storage. */
export interface RemotePart {
  /** The log start offset, as far as it is known. */
  readonly logStartOffset: bigint
  /** The segments below this offset come from the bucket. */
  readonly localLogStartOffset: bigint
  /** The last offset that the bucket holds, which may be local too; -1 if it holds none. */
  lastRemoteOffset(): bigint
}

/** All that the engine needs to know of the buckets and archives behind a file system. */
export interface Mounts {
  originOf(path: string): LogOrigin
}

/** The layer that shows buckets, archives, streams and renamed files as ordinary directories. */
export class MountedFileSystem<M extends Mounts> extends ForwardingFileSystem {
  readonly mounts: M

  constructor(below: FileSystem, mounts: M) {
    super(below)
    this.mounts = mounts
  }
}

const ON_DISK: LogOrigin = { isOverNetwork: false, isJoined: false }

export function originOf(fs: FileSystem, path: string): LogOrigin {
  return findLayer(fs, MountedFileSystem<Mounts>)?.mounts.originOf(path) ?? ON_DISK
}

/** Whether a file system has any files that `node:fs` and other threads do not see. */
export function hasMounts(fs: FileSystem): boolean {
  return findLayer(fs, MountedFileSystem) !== undefined
}

/**
 * A mounted partition directory has turned out to have other segments than it listed. What was read so far is right, and the reader
 * opens the directory again. Only a reader that has asked for such a listing gets this.
 */
export class SegmentsChanged extends Error {}

/** Ends an attempt of {@link withoutBlocking}. It is no KafkatsError, so that nothing takes it for a failure of the log. */
export class WouldBlock extends Error {
  /** Resolves when the response is there, and never rejects. */
  readonly arrival: Promise<void>

  constructor(arrival: Promise<void>) {
    super('the bytes have not arrived yet')
    this.arrival = arrival
  }
}

/** A read needs about ten responses. If the cache is so busy that they are gone again by the next attempt, the last one blocks. */
const MAX_ATTEMPTS = 200

let isBlockingAllowed = true

/** Whether a store may block the thread until a response arrives. If not, it throws {@link WouldBlock}. */
export function mayBlock(): boolean {
  return isBlockingAllowed
}

/**
 * Takes steps that do not block the event loop for the network. Where one would, they are broken off, and begun again when the bytes
 * are in the cache. They must therefore be safe to repeat.
 */
export function* withoutBlocking<T>(begin: () => Steps<T>): Steps<T> {
  for (let attempt = 1; ; attempt++) {
    const steps = begin()
    try {
      for (;;) {
        const step = takeStep(steps, attempt >= MAX_ATTEMPTS)
        if (step.done === true) return step.value
        yield step.value
      }
    } catch (error) {
      if (!(error instanceof WouldBlock)) throw error
      yield error.arrival
    } finally {
      steps.return(undefined as T)
    }
  }
}

function takeStep<T>(steps: Steps<T>, mayBlockNow: boolean): ReturnType<Steps<T>['next']> {
  const before = isBlockingAllowed
  isBlockingAllowed = mayBlockNow
  try {
    return steps.next()
  } finally {
    isBlockingAllowed = before
  }
}
