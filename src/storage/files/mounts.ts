/**
 * The engine's view of mounts. A mount shows something that is not a directory on a disk as
 * ordinary partition directories with Kafka's file names: a bucket of tiered storage, an archive,
 * or a standalone file, which is a stream or a file that lacks Kafka's name. The same code can then
 * read all of them through a `FileSystem`. Mounts are read-only, and have nothing to do with the
 * mounts of the operating system.
 *
 * sources/mount builds the mounts, and adds them to the stack of file systems as one
 * {@link MountedFileSystem}. Code that must treat a mounted path differently asks {@link originOf}
 * where it comes from. `node:fs` and worker threads do not see mounted files.
 *
 * A read from a bucket blocks the thread until the response arrives. A broker must not block, so it
 * runs such reads in {@link withoutBlocking}.
 */
import type { Steps } from '../../base/concurrency/steps.ts'
import type { FileSystem } from './file-system.ts'
import { findLayer, ForwardingFileSystem } from './forwarding.ts'

/** Where a partition directory, or a file in it, comes from. */
export interface LogOrigin {
  /** Whether each read takes a request to a bucket. */
  readonly isOverNetwork: boolean
  /** The path of the archive that holds the directory or file, if it is in one. */
  readonly archive?: string | undefined
  /**
   * The path as the user would write it, for messages. The mounted path will not do, because
   * joining paths spoils the URL of a bucket.
   */
  readonly displayPath?: string
  /**
   * The standalone file that is mounted under Kafka's name, if the path is one. If `hasOffset` is
   * false, the offset in that name is made up.
   */
  readonly standaloneFile?:
    | { readonly hasOffset: boolean; readonly displayPath: string }
    | undefined
  /** Whether the partition directory was put together from several standalone files. */
  readonly isJoined: boolean
  /**
   * The offsets in tiered storage, for a partition directory that has segments from there. Using it
   * may take requests.
   */
  readonly remotePart?: RemotePart | undefined
  /**
   * The object in the bucket, for a file of a segment in tiered storage. For a `.log` file,
   * `maxTimestamp` gives the largest timestamp without reading the file.
   */
  readonly remoteFile?: { object?: string | undefined; maxTimestamp?(): bigint } | undefined
  /** The files of the private keys that decrypt tiered storage. */
  readonly keyFiles?: readonly string[]
}

/** The part of a mounted partition that is in tiered storage. */
export interface RemotePart {
  /** The log start offset, as far as it is known. */
  readonly logStartOffset: bigint
  /** The first local offset. The segments below it come from the bucket. */
  readonly localLogStartOffset: bigint
  /**
   * Returns the last offset that the bucket holds, which may be local too, or -1 if it holds none.
   */
  lastRemoteOffset(): bigint
}

/** All that the engine needs to know of the buckets and archives behind a file system. */
export interface Mounts {
  originOf(path: string): LogOrigin
}

/**
 * The layer of a file system that shows buckets, archives and standalone files as ordinary
 * directories. The wrapped file system serves the files, and this layer carries `mounts`, so that
 * `findLayer` finds them.
 */
export class MountedFileSystem<M extends Mounts> extends ForwardingFileSystem {
  readonly mounts: M

  constructor(below: FileSystem, mounts: M) {
    super(below)
    this.mounts = mounts
  }
}

const ON_DISK: LogOrigin = { isOverNetwork: false, isJoined: false }

/** Returns where a path comes from. A path that is not mounted is on the disk. */
export function originOf(fs: FileSystem, path: string): LogOrigin {
  return findLayer(fs, MountedFileSystem<Mounts>)?.mounts.originOf(path) ?? ON_DISK
}

/** Whether a file system has any files that `node:fs` and other threads do not see. */
export function hasMounts(fs: FileSystem): boolean {
  return findLayer(fs, MountedFileSystem) !== undefined
}

/**
 * Thrown if a mounted partition directory turns out to have other segments than it has listed. All
 * that was read so far is right, and the reader must open the directory again. Only a reader that
 * has asked for such a provisional listing gets this error (sources/tiered/partition-view.ts).
 */
export class SegmentsChanged extends Error {}

/**
 * Thrown by a read that would have to wait for the network, which ends an attempt of
 * {@link withoutBlocking}. It is no KafkatsError, so that no code takes it for a failure of the
 * log.
 */
export class WouldBlock extends Error {
  /** A promise that resolves when the response has arrived, and never rejects. */
  readonly arrival: Promise<void>

  constructor(arrival: Promise<void>) {
    super('the bytes have not arrived yet')
    this.arrival = arrival
  }
}

/**
 * The most attempts of {@link withoutBlocking}. A read needs about ten responses. If the cache is
 * so busy that they are evicted before the next attempt, the last attempt blocks.
 */
const MAX_ATTEMPTS = 200

let isBlockingAllowed = true

/**
 * Whether an object store may block the thread until a response arrives. If not, it must throw
 * {@link WouldBlock}.
 */
export function mayBlock(): boolean {
  return isBlockingAllowed
}

/**
 * Runs the steps that `begin` returns without blocking the event loop on the network. If a step
 * would block, the steps are abandoned, and begun anew once the bytes are in the cache. They must
 * therefore be safe to repeat.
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
