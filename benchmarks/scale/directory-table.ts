import { caseOf, type Sample } from '../peers/results.ts'
import { median, spreadOf, threeDigits, twoDigits } from '../peers/statistics.ts'
import { type Cells, markdown, origin, otherMachine, spread, text } from '../peers/tables.ts'
import { DIRECTORY_JOBS, type DirectoryJob } from './directory-jobs.ts'
import type { ScaleResults } from './results.ts'

const LIST = new Intl.ListFormat('en-GB')
const COUNT_HEADS = ['syncs', 'MB read', 'waits']

function measuredJobs(results: ScaleResults): readonly DirectoryJob[] {
  return DIRECTORY_JOBS.filter(({ id }) => results.groups[id] !== undefined)
}

/** NaN if the samples lack the figure. */
function medianOf(samples: readonly Sample[], of: (each: Sample) => number | undefined): number {
  return median(samples.map((each) => of(each) ?? Number.NaN))
}

function secondsOf(samples: readonly Sample[]): number {
  return medianOf(samples, ({ seconds }) => seconds)
}

/** With a warm page cache a process waits for its threads and its syncs, so those waits are left out. */
function countCells({ input }: DirectoryJob, samples: readonly Sample[]): string[] {
  return [
    medianOf(samples, ({ syncCount }) => syncCount),
    medianOf(samples, ({ readBytes }) => readBytes) / 1e6,
    input === 'cold' ? medianOf(samples, ({ waitCount }) => waitCount) : Number.NaN,
  ].map((count) => (Number.isNaN(count) ? '–' : Math.round(count).toLocaleString('en-US')))
}

/** What a run prints: a line for each side of each job. Undefined if none was measured. */
export function directoryText(results: ScaleResults, width: number): string | undefined {
  const rows = measuredJobs(results).flatMap((job) => {
    const cases = results.groups[job.id]?.cases ?? {}
    const own = secondsOf(cases['kafkats']?.samples ?? [])
    return Object.entries(cases).map(([side, { samples }]) => [
      job.title,
      side === 'peer' ? job.peer : side,
      spread(spreadOf(samples.map(({ seconds }) => seconds)), 's'),
      twoDigits(secondsOf(samples) / own),
      threeDigits(medianOf(samples, ({ cpuSeconds }) => cpuSeconds)),
      ...countCells(job, samples),
    ])
  })
  if (rows.length === 0) return undefined
  const head = ['job', 'side', 'time', 'times as long', 'CPU s', ...COUNT_HEADS]
  return `A whole log directory\n\n${text({ head, rows, texts: 2 }, width)}`
}

/** What the page shows. Undefined if no job was measured. */
export function directorySection(page: string, results: ScaleResults): string | undefined {
  const jobs = measuredJobs(results)
  if (jobs.length === 0) return undefined
  const samplesOf = ({ id }: DirectoryJob, side: string): readonly Sample[] =>
    caseOf(results, id, side)?.samples ?? []
  const cells: Cells = {
    head: ['job', 'peer', 'kafkats, s', 'peer, s', 'times as fast', ...COUNT_HEADS],
    texts: 2,
    rows: jobs.map((job) => {
      const own = samplesOf(job, 'kafkats')
      const peerSeconds = secondsOf(samplesOf(job, 'peer'))
      return [
        job.title,
        job.peer,
        threeDigits(secondsOf(own)),
        threeDigits(peerSeconds),
        twoDigits(peerSeconds / secondsOf(own)),
        ...countCells(job, own),
      ]
    }),
  }
  // Rows that were recorded apart may differ in their directory or their machine.
  const origins = Map.groupBy(jobs, (job) => {
    const { partitionCount = 0, bytes = 0 } = samplesOf(job, 'kafkats')[0] ?? {}
    const size = `${partitionCount.toLocaleString('en-US')} partitions with ${twoDigits(bytes / 2 ** 30)} GiB`
    const machine = results.groups[job.id]?.machine ?? results.machine
    return [`has ${size}.`, ...otherMachine(page, origin({ machine }))].join(' ')
  })
  const notes = Array.from(origins, ([facts, rows]) => {
    const commands = [...new Set(rows.map(({ args: [command] }) => `\`${command}\``))]
    const names = origins.size === 1 ? '' : ` of ${LIST.format(commands)}`
    return `The directory${names} ${facts}`
  })
  return [markdown(cells), ...notes].join('\n\n')
}
