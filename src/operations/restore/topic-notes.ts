import { namesText } from '../../kafka/internal-topics/placement/notes.ts'

/** A warning of a restore that may apply to many topics. `text` gets the list of their names. */
export interface TopicNote {
  readonly text: (topics: string) => string
  /**
   * The reason, which is printed after "because". Only that of the first topic is shown, since the
   * cluster's message names the topic.
   */
  readonly reason?: string | undefined
}

/** Merges the notes of topics into one sentence for all topics that have the same note. */
export function joinedNotes(
  topics: readonly (readonly [name: string, notes: readonly TopicNote[]])[],
): string[] {
  const all = topics.flatMap(([name, notes]) => notes.map((note) => ({ ...note, name })))
  return Array.from(Map.groupBy(all, ({ text }) => text('')).values(), (own) => {
    const text = own[0]?.text(namesText(own.map(({ name }) => name)))
    return [text, own[0]?.reason ?? []].flat().join(', because ')
  })
}
