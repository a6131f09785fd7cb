import { OFFSETS_TOPIC } from '../../internal-topics/internal-topics.ts'
import { namesText } from '../../internal-topics/placement/notes.ts'
import { diskFileSystem } from '../../storage/index.ts'
import { Source } from '../../sources/locate/source.ts'
import { listGroups } from '../summary/groups.ts'

/** A note on the adopted groups whose offsets a broker removes at its first check. */
export async function expiringOffsetNotes(adoption: {
  readonly root: string
  readonly topics: readonly { readonly topic: string }[]
}): Promise<readonly string[]> {
  if (!adoption.topics.some(({ topic }) => topic === OFFSETS_TOPIC)) return []
  // The adoption has succeeded, whatever cannot be read here.
  const all = await listGroups(new Source(diskFileSystem, [adoption.root]), {
    onError: () => undefined,
  })
  const ids = all
    .filter(({ offsets }) => offsets.some(({ problem }) => problem === 'expired'))
    .map(({ groupId }) => groupId)
  if (ids.length === 0) return []
  return [
    `the committed offsets of the ${ids.length === 1 ? 'group' : 'groups'} ${namesText(ids)} are older than 7 days, and expire 10 minutes after a broker starts unless a consumer has joined; raise offsets.retention.minutes to keep them`,
  ]
}
