/**
 * Makes a dump print each file under the path that the user gave. A stream or a renamed file is
 * mounted under the name that Kafka would give it (storage/files/mounts.ts), and is read under that
 * name, which would mean nothing to the user.
 */
import { basename } from 'node:path'
import type { DumpTarget } from '../../sources/locate/files/dump-target.ts'
import type { Source } from '../../sources/locate/source.ts'
import type { DumpFormat } from './format.ts'
import { memoized } from '../../base/collections/memoized.ts'
import { originOf } from '../../storage/index.ts'

/**
 * Returns the target with its display path, and without a base offset if the user's name for the
 * file had none. The result is only for printing, because its path may not be one that can be
 * opened.
 */
export function displayTarget(source: Source, target: DumpTarget): DumpTarget {
  const { standaloneFile, isJoined } = originOf(source.fs, target.path)
  if (standaloneFile === undefined && !isJoined) return target
  const path = source.toDisplayText(target.path)
  const baseOffset = standaloneFile?.hasOffset === false ? undefined : target.baseOffset
  return { path, name: basename(path), kind: target.kind, baseOffset }
}

/** Wraps a format so that it prints the {@link displayTarget} of each file. */
export function withDisplayPaths(source: Source, format: DumpFormat): DumpFormat {
  if (source.mounts === undefined) return format
  const named = memoized((target: DumpTarget) => displayTarget(source, target))
  return {
    begin: (target) => format.begin(named(target)),
    batch: (item, target, options) => format.batch(item, named(target), options),
    entry: (entry, target, options) => format.entry(entry, named(target), options),
    tail: (bytes, target) => format.tail(bytes, named(target)),
    empty: (target) => format.empty(named(target)),
    unused: (slots, target) => format.unused(slots, named(target)),
  }
}
