import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { InvalidInputError } from '../../base/errors.ts'

/**
 * Random access to the bytes of a Parquet file, which is needed because its metadata is at the end.
 * The caller must close it.
 */
export interface ParquetSource {
  readonly name: string
  readonly size: number
  /** Fills `target` with the bytes from `position` on, which must all lie within the file. */
  copy(target: Uint8Array, position: number): void
  close(): void
}

export function openParquetFile(path: string): ParquetSource {
  const fd = openSync(path, 'r')
  return {
    name: path,
    size: fstatSync(fd).size,
    copy: (target, position) => {
      if (readSync(fd, target, 0, target.length, position) === target.length) return
      throw new InvalidInputError(`${path} became shorter while it was read`, { file: path })
    },
    close: () => closeSync(fd),
  }
}
