import { closeSync, createReadStream, fstatSync, openSync } from 'node:fs'
import type { Readable } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { InvalidArgumentError } from '../../errors.ts'

/** A stream of chunks. */
export interface Input {
  /** As given; `stdin` without a path. */
  readonly name: string
  readonly stream: Readable
  /** All of it is available at once. */
  readonly isFile: boolean
  /** Of a file, undefined for a pipe or a terminal. */
  readonly sizeInBytes: number | undefined
}

/**
 * Opens FILE, or stdin without a path and for `-`. Call it before the partition is opened, so that a wrong name changes
 * nothing. Throws InvalidArgumentError for a directory.
 */
export function openInput(path: string | undefined): Input {
  if (path === undefined || path === '-') {
    const sizeInBytes = sizeOfFile(0)
    const isFile = sizeInBytes !== undefined
    return { name: 'stdin', stream: process.stdin, isFile, sizeInBytes }
  }
  const fd = openSync(path, 'r')
  if (fstatSync(fd).isDirectory()) {
    closeSync(fd)
    throw new InvalidArgumentError(`${path} is a directory`, { hint: 'name a file in it' })
  }
  const sizeInBytes = sizeOfFile(fd)
  const stream = createReadStream(path, { fd, highWaterMark: 1024 * 1024 })
  const isFile = sizeInBytes !== undefined
  if (!/\.gz$/i.test(path)) return { name: path, stream, isFile, sizeInBytes }
  const unzipped = stream.pipe(createGunzip())
  stream.on('error', (error) => unzipped.destroy(error))
  // Progress counts bytes of the records, and how many there are is not known.
  return { name: path, stream: unzipped, isFile, sizeInBytes: undefined }
}

/** What reads the records of a file that `append` would take line by line; undefined for a file of lines. */
export function readerOf(path: string | undefined): string | undefined {
  const extension = /\.(ndjson|jsonl|json|csv|tsv|parquet)$/i.exec(path ?? '')?.[1]?.toLowerCase()
  if (extension === undefined) return undefined
  return extension.endsWith('l') || extension === 'ndjson' ? '--input ndjson' : '"kafkats import"'
}

function sizeOfFile(fd: number): number | undefined {
  try {
    const stat = fstatSync(fd)
    return stat.isFile() ? stat.size : undefined
  } catch {
    return undefined
  }
}

/** The chunks of an input. */
export function chunksOf(input: Input): AsyncIterableIterator<Buffer> {
  return input.stream[Symbol.asyncIterator]() as AsyncIterableIterator<Buffer>
}
