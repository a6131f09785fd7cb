/** A command on a whole log directory: one group of results, and one row of their table. */
export interface DirectoryJob {
  readonly id: `directory-${string}`
  readonly title: string
  /** It gets the log directory, and `copy` also a destination. */
  readonly args: readonly [command: string, ...flags: string[]]
  readonly input: 'killed' | 'killed Kafka' | 'without indexes' | 'warm' | 'cold'
  readonly peer: "Kafka's start" | '`cp` and a sync' | '`cat`'
}

export const DIRECTORY_JOBS: readonly DirectoryJob[] = [
  {
    id: 'directory-recover',
    title: '`recover` after a kill of `serve`',
    args: ['recover', '--broker-is-stopped'],
    input: 'killed',
    peer: "Kafka's start",
  },
  {
    id: 'directory-recover-kafka',
    title: '`recover` after a kill of Kafka',
    args: ['recover', '--broker-is-stopped'],
    input: 'killed Kafka',
    peer: "Kafka's start",
  },
  {
    id: 'directory-reindex',
    title: '`reindex` without indexes',
    args: ['reindex'],
    input: 'without indexes',
    peer: "Kafka's start",
  },
  {
    id: 'directory-copy',
    title: '`copy`',
    args: ['copy'],
    input: 'warm',
    peer: '`cp` and a sync',
  },
  {
    id: 'directory-stats',
    title: '`stats --by topic`',
    args: ['stats', '--by=topic'],
    input: 'warm',
    peer: '`cat`',
  },
  {
    id: 'directory-retain',
    title: '`retain --dry-run` by size, cold',
    args: ['retain', '--dry-run', '--config=retention.bytes=1000000'],
    input: 'cold',
    peer: '`cat`',
  },
  {
    id: 'directory-topics',
    title: '`topics`, cold',
    args: ['topics'],
    input: 'cold',
    peer: '`cat`',
  },
]
