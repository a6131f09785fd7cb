/**
 * Finds the records that a mirror has retired, and words the notes and the `restore` commands for
 * them. A mirror is a log directory in which the `mirror` command keeps a copy of a cluster.
 *
 * Retired records lie outside the mirror's current partitions, so other commands leave them out.
 * They are either in stray partition directories, or in the log directory of an earlier topic,
 * which the mirror moved away when a topic of the same name replaced it.
 */
import { join } from 'node:path'
import { ifIntact } from '../../../base/machine-failure.ts'
import { isUnfinished, readMirrorState } from './mirror-state.ts'
import { namesText } from './notes.ts'
import {
  type FileSystem,
  MIRROR_NAME,
  REPLACED_TOPICS_DIR,
  STRAY_DIR_SUFFIX,
  topicIdIn,
  type TopicPartition,
} from '../../../storage/index.ts'
import { shellQuoted } from '../../../base/text/shell-quoted.ts'

/** The name that a replaced topic's log directory has until it is complete. */
export const UNFINISHED_TOPIC = 'unfinished'

/**
 * A log directory and its partition directories, each with its display path: the path as the user
 * would write it.
 */
interface NamedLogDir {
  readonly dir: string
  readonly displayPath: string
  readonly partitions: readonly (TopicPartition & {
    readonly name: string
    readonly displayPath: string
  })[]
}

type TopicFilter = (topic: string) => boolean

/** A set of retired records of one topic. */
export interface RetiredRecords {
  readonly topic: string
  /** A sentence that says where the records are, with the command that restores them. */
  readonly text: string
}

/**
 * Returns the retired records of the wanted topics, or nothing if the log directory is not a
 * mirror.
 * @param includesEarlierTopics whether the calling command includes the earlier topics itself, so that they
 * are not listed
 */
export function retiredRecordsIn(
  fs: FileSystem,
  logDir: NamedLogDir,
  isWanted: TopicFilter,
  includesEarlierTopics: boolean,
): RetiredRecords[] {
  if (!fs.exists(join(logDir.dir, MIRROR_NAME))) return []
  const earlier = includesEarlierTopics ? [] : replacedTopicsIn(fs, logDir, isWanted)
  return [...earlier, ...straysIn(fs, logDir, isWanted)]
}

/** Returns one short note for all retired records, which refers to `info` for the commands. */
export function retiredRecordsNotes(displayPath: string, all: readonly RetiredRecords[]): string[] {
  if (all.length === 0) return []
  const names = namesText([...new Set(all.map(({ topic }) => topic))])
  return [
    `earlier records of ${names} are left out; see "kafkats info ${shellQuoted(displayPath)}"`,
  ]
}

/**
 * Returns one entry for each topic name that has earlier topics. Each earlier topic is a log
 * directory `NAME/TIME` in the mirror's directory of replaced topics.
 */
export function replacedTopicsIn(
  fs: FileSystem,
  logDir: Omit<NamedLogDir, 'partitions'>,
  isWanted: TopicFilter = () => true,
): RetiredRecords[] {
  return (ifIntact(() => fs.list(join(logDir.dir, REPLACED_TOPICS_DIR))) ?? [])
    .filter(isWanted)
    .flatMap((name) => {
      const times = earlierTopics(fs, logDir.dir, name)
      const last = times.at(-1)
      if (last === undefined) return []
      const command = earlierRestoreCommand(
        fs,
        join(logDir.dir, last),
        name,
        join(logDir.displayPath, last),
      )
      const hasCopies = times.some((each) => isStaleCopy(fs, join(logDir.dir, each)))
      const [one, many] = hasCopies ? ['copy of', 'copies of'] : ['topic', 'topics']
      const text =
        times.length === 1
          ? `an earlier ${one} ${name} is left out; ${command} restores it`
          : `${times.length} earlier ${many} ${name} are left out; ${command} restores the last, and the others are beside it`
      return { topic: name, text }
    })
}

/**
 * Returns the log directories of the earlier topics of a name, relative to the mirror, oldest
 * first.
 */
export function earlierTopics(fs: FileSystem, logDir: string, name: string): string[] {
  const parent = join(REPLACED_TOPICS_DIR, name)
  return (ifIntact(() => fs.list(join(logDir, parent))) ?? [])
    .filter((time) => time !== UNFINISHED_TOPIC)
    .map((time) => join(parent, time))
    .sort()
}

/**
 * Returns whether a retired log directory is a copy that missed tombstones, and not a topic that
 * the cluster deleted.
 */
export function isStaleCopy(fs: FileSystem, dir: string): boolean {
  const state = readMirrorState(fs, dir)?.topics[0]
  return state?.mayLackTombstones === true && state.records !== 'deleted'
}

/**
 * Returns the command that restores a retired log directory. No later run of the mirror fills its
 * gaps, so the command has `--skip-damaged` if it has any.
 */
export function earlierRestoreCommand(
  fs: FileSystem,
  dir: string,
  topic: string,
  displayPath = dir,
): string {
  const isLacking = readMirrorState(fs, dir)?.topics.some(
    (each) =>
      each.mayLackTombstones === true || each.lastGapTimestamp !== null || isUnfinished(each),
  )
  return restoreCommand(isLacking === true ? [displayPath, '--skip-damaged'] : displayPath, topic)
}

/**
 * Returns a `restore` command, in quotes. The command renames the topic, because the cluster has
 * other records under its name.
 * @param dirs a log directory, or partition directories of the topic
 */
export function restoreCommand(
  dirs: string | readonly string[],
  topic: string,
  newName = `${topic}-old`,
): string {
  const words = [...[dirs].flat(), '--rename', `${topic}=${newName}`]
  return `"kafkats restore ${words.map(shellQuoted).join(' ')} --bootstrap-server HOST:PORT"`
}

/**
 * Returns one entry for each set of stray directories that one restore can take. A set has one
 * topic id, and at most one directory of each partition.
 */
function straysIn(fs: FileSystem, logDir: NamedLogDir, isWanted: TopicFilter): RetiredRecords[] {
  const strays = logDir.partitions.filter(
    (each) => each.name.endsWith(STRAY_DIR_SUFFIX) && isWanted(each.topic),
  )
  return [...Map.groupBy(strays, (each) => each.topic)].flatMap(([name, own]) => {
    const byId = Map.groupBy(own, (each) => topicIdIn(fs, join(logDir.dir, each.name)))
    // A partition may have several stray directories with one topic id. The nth set takes the nth
    // directory of each partition.
    const sets = [...byId.values()].flatMap((same) => {
      const byPartition = Map.groupBy(same, ({ partition }) => partition)
      return [
        ...Map.groupBy(same, (each) => byPartition.get(each.partition)?.indexOf(each)).values(),
      ]
    })
    return sets.map((set, i) => {
      const names = namesText(set.map(({ partition }) => `${name}-${partition}`))
      const [where, which] =
        set.length === 1 ? ['a stray directory', 'it'] : ['stray directories', 'the first']
      const dirs = set.map(({ displayPath }) => displayPath)
      const command = restoreCommand(dirs, name, i === 0 ? undefined : `${name}-old-${i + 1}`)
      const text = `earlier records of ${names} are in ${where}, and are left out; "kafkats read ${shellQuoted(dirs[0] ?? '')}" reads ${which}, and ${command} restores them`
      return { topic: name, text }
    })
  })
}
