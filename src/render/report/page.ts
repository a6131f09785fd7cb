/**
 * Renders the HTML page of the `report` command. A picture is the set of charts and figures of one
 * partition.
 */
import { basename } from 'node:path'
import type { Report } from '../../operations/report/run.ts'
import type { PartitionPicture } from '../../operations/report/partition-picture.ts'
import type { Finding } from '../../sources/finding.ts'
import { verdictOf } from '../verify-text.ts'
import { formatBytes, formatCount, formatTime, plural, sentence } from '../format.ts'
import { shortPath } from '../verify-notes.ts'
import { factRows } from '../summary/info.ts'
import { rateChart, segmentsChart } from './charts.ts'
import { Html, markup } from './html.ts'
import { offsetsChart } from './offsets-chart.ts'
import { STYLE } from './style.ts'
import { groupsSection, table, topicsSection } from './tables.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'

/**
 * The page's Content-Security-Policy. Nothing may be loaded or run, whatever a name in the
 * directory contains.
 */
const POLICY = "default-src 'none'; style-src 'unsafe-inline'"
/**
 * The number of partitions whose sections are expanded from the start. Those with warnings or
 * errors are always expanded.
 */
const OPEN_PICTURES = 4

const TONES = { fatal: 'bad', error: 'bad', warning: 'warn', info: 'good' } as const
const SEVERITY_TONES = { ...TONES, info: 'soft' } as const
const STYLE_HTML = new Html(STYLE)
const SEVERITIES = ['fatal', 'error', 'warning', 'info'] as const

/**
 * Returns a report as one HTML page that needs no other file, no network and no script.
 *
 * @param program the name of the program, for the footer
 */
export function reportPage(report: Report, program: string): string {
  const { info, verified, found, madeAt } = report
  const kind = info.kind === 'data-root' ? 'Log directory' : 'Partition'
  const { words, severity, counted } = verdictOf(found.counts)
  const topics = topicsSection(report)
  const groups = groupsSection(report)
  const links = [
    ['findings', 'Findings'],
    ...(topics === undefined ? [] : [['topics', 'Topics']]),
    ...(groups === undefined ? [] : [['groups', 'Groups']]),
    ['partitions', info.kind === 'data-root' ? 'Partitions' : 'Pictures'],
    ['next', 'Next'],
  ]
  const isLogDir = info.kind === 'data-root'
  const sums: readonly (readonly [string, string])[] = [
    ...(isLogDir ? [['partitions', formatCount(verified.partitions)] as const] : []),
    ['segments', formatCount(verified.segments)],
    ['batches', formatCount(verified.batches)],
    ['valid records', formatCount(verified.records)],
    ['checked', formatBytes(verified.bytes)],
  ]
  const known = factRows(info.facts).filter(([name]) => !sums.some(([sum]) => sum === name))
  const page = markup`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${POLICY}">
<meta name="viewport" content="width=device-width,initial-scale=1">
<meta name="referrer" content="no-referrer">
<title>${info.path}: ${words}</title>
<style>${STYLE_HTML}</style>
</head>
<body>
<a class="skip" href="#findings">Skip to the findings</a>
<header>
<p class="soft">${kind}</p>
<h1>${info.path}</h1>
<p class="verdict ${TONES[severity]}">${words}${counted === '' ? '' : ` (${counted})`}</p>
${headline(report)}${info.notes.map((note) => markup`<p class="warn">${sentence(note)}</p>\n`)}
<nav aria-label="Sections"><ul>${links.map(([id, name]) => markup`<li><a href="#${id}">${name}</a></li>`)}</ul></nav>
${factList([...sums, ...known])}
</header>
<main>
${findingsSection(report)}${topics}${groups}${partitionsSection(report)}${nextSection(report)}</main>
<footer><p class="soft">Made at ${formatTime(madeAt)} by ${program}. Times are in UTC.</p></footer>
</body>
</html>
`
  return page.text
}

/** The maximum number of findings that are named under the verdict. */
const HEADLINE_FINDINGS = 3

/**
 * Returns the findings that decide the verdict. The problems from the quick check of `info` follow
 * them, because they need not be the cause.
 */
function headline({ info, found }: Report): Html {
  const { severity } = verdictOf(found.counts)
  const count = severity === 'info' ? 0 : found.counts[severity]
  const named = found.findings
    .filter((each) => each.severity === severity)
    .slice(0, Math.min(count, HEADLINE_FINDINGS))
  const damage = named.map(
    ({ file, message }) =>
      markup`<p><b>${shortPath(file, info.path) || basename(file)}</b>: ${message}</p>\n`,
  )
  const more =
    count > named.length
      ? markup`<p><a href="#findings">… and ${formatCount(count - named.length)} more</a></p>\n`
      : undefined
  const others = info.problems
    .filter((problem) => !named.some(({ message }) => message === problem))
    .map((problem) => markup`<p>${count > 0 ? 'Also: ' : ''}${problem}</p>\n`)
  return markup`${damage}${more}${others}`
}

/** The length above which a fact's value takes two columns. */
const LONG_FACT = 20

function factList(facts: readonly (readonly [name: string, text: string])[]): Html {
  const items = facts.map(([name, text]) => {
    const wide = text.length > LONG_FACT ? markup` class="wide"` : undefined
    return markup`<div${wide}><dt>${name}</dt><dd>${text}</dd></div>`
  })
  return markup`<dl class="facts">${items}</dl>`
}

function findingsSection({ found, errors }: Report): Html {
  const all = SEVERITIES.reduce((sum, severity) => sum + found.counts[severity], 0)
  const sorted = SEVERITIES.flatMap((severity) =>
    found.findings.filter((each) => each.severity === severity),
  )
  const items = sorted.filter(({ severity }) => severity !== 'info').map(findingItem)
  const notes = sorted.filter(({ severity }) => severity === 'info')
  const left = all - sorted.length
  return markup`<section id="findings"><h2>Findings</h2>
${items.length === 0 ? markup`<p>verify found nothing wrong.</p>` : markup`<ul class="card findings">${items}</ul>`}
${
  notes.length === 0
    ? undefined
    : markup`<details><summary>Notes: legal, and worth knowing <span class="soft">${formatCount(found.counts.info)}</span></summary><ul class="findings">${notes.map(findingItem)}</ul></details>`
}${left > 0 ? markup`<p class="more">… and ${formatCount(left)} more.</p>` : undefined}
${errors.map(({ message, file }) => markup`<p class="bad">${message}${file === undefined ? '' : ` (${file})`}</p>`)}</section>
`
}

function findingItem({ severity, code, file, position, offset, message, hint }: Finding): Html {
  const place = [
    ...(position === undefined ? [] : [`byte ${position}`]),
    ...(offset === undefined ? [] : [`offset ${offset}`]),
  ]
  return markup`<li><b class="${SEVERITY_TONES[severity]}">${severity}</b><code>${code}</code> ${message}<br><span class="soft">${[file, ...place].join(', ')}</span>${hint === undefined ? undefined : markup`<br>${hint}`}</li>
`
}

function partitionsSection({ info, partitions, partitionsLeftOut: left }: Report): Html {
  const more =
    left > 0
      ? markup`<p class="more">${formatCount(left)} more partitions are empty or smaller than these. <code>kafkats report ${shellQuoted(info.path)}/TOPIC-N</code> draws one of them.</p>`
      : undefined
  const [only] = partitions
  if (info.kind === 'partition') {
    return markup`<section id="partitions"><h2>Pictures</h2><div class="card">${only && pictureOf(only, true)}</div></section>\n`
  }
  return markup`<section id="partitions"><h2>Partitions</h2>
${partitions.map((picture, i) => {
  const { words, severity } = verdictOf(picture.found)
  const isOpen = i < OPEN_PICTURES || severity !== 'info'
  return markup`<details${isOpen ? markup` open` : undefined}><summary>${picture.partition} <span class="soft">${formatBytes(picture.bytes)}, ${plural(picture.records, 'record')},</span> <span class="${TONES[severity]}">${words}</span></summary>
${pictureOf(picture)}</details>
`
})}${more}</section>
`
}

/**
 * Returns the charts and tables of one partition.
 *
 * @param isAlone whether the report is about this partition only, so that its offsets are at the
 * top of the page already
 */
function pictureOf(picture: PartitionPicture, isAlone = false): Html {
  const { offsets, segments, index, rate, errors, epochsLeftOut, samples } = picture
  const facts = Object.entries({
    'log start': offsets?.logStartOffset,
    'last stable': offsets?.lastStableOffset,
    'high watermark': offsets?.highWatermark,
    'log end': offsets?.logEndOffset,
  }).flatMap(([name, offset]) =>
    offset === undefined ? [] : [[name, formatCount(offset)] as const],
  )
  return markup`${isAlone ? undefined : factList(facts)}
${errors.map(({ message }) => markup`<p class="bad">${message}</p>`)}${
    picture.bytes === 0
      ? markup`<p>The log is empty.</p>`
      : segmentsChart(segments, index, picture.damage)
  }${offsets === undefined || offsets.logEndOffset === 0n ? undefined : offsetsChart(picture, offsets)}${
    epochsLeftOut > 0
      ? markup`<p class="more">${formatCount(epochsLeftOut)} earlier leader epochs are not drawn.</p>`
      : undefined
  }${rate === null ? undefined : rateChart(rate)}${segmentsTable(picture)}${
    samples.length === 0 ? undefined : samplesTable(picture)
  }`
}

/** Returns the numbers behind the charts as a table, for readers who cannot see the charts. */
function segmentsTable({ partition, segments }: PartitionPicture): Html {
  const columns = [
    { title: 'Segment' },
    { title: 'First offset', isNumber: true },
    { title: 'Records', isNumber: true },
    { title: 'Batches', isNumber: true },
    { title: 'Size', isNumber: true },
    { title: 'First time' },
    { title: 'Last time' },
  ]
  const rows = segments.map((each) => [
    each.segments === 1 ? each.file : `${each.file} and ${formatCount(each.segments - 1)} more`,
    each.baseOffset,
    formatCount(each.records),
    formatCount(each.batches),
    formatBytes(each.bytes),
    each.firstTimestamp === null ? '' : formatTime(each.firstTimestamp),
    each.lastTimestamp === null ? '' : formatTime(each.lastTimestamp),
  ])
  return markup`<details><summary>Segments as a table</summary>${table({ label: `Segments of ${partition}`, columns, rows })}</details>\n`
}

const NULL = markup`<span class="soft">null</span>`

function samplesTable({ partition, samples }: PartitionPicture): Html {
  const hasHeaders = samples.some(({ headers }) => headers.length > 0)
  const columns = [
    { title: 'Offset', isNumber: true },
    { title: 'Time' },
    { title: 'Key' },
    { title: 'Value' },
    ...(hasHeaders ? [{ title: 'Headers' }] : []),
  ]
  const rows = samples.map(({ offset, timestamp, key, value, headers }) => [
    offset,
    formatTime(timestamp),
    key === null ? NULL : markup`<code>${key}</code>`,
    value === null ? NULL : markup`<code>${value}</code>`,
    ...(hasHeaders ? [headers.join(', ')] : []),
  ])
  return markup`<h3>Last records</h3>${table({ label: `Last records of ${partition}`, columns, rows })}`
}

function nextSection({ info }: Report): Html {
  return markup`<section id="next"><h2>Next</h2><ul class="next">${info.next.map(({ command, why }) => markup`<li><code>kafkats ${command}</code> <span class="soft">${why}</span></li>`)}</ul></section>
`
}
