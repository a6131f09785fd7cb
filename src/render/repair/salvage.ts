/**
 * Renders the result of `recover --salvage`, which copies the intact batches of a damaged partition
 * into a new directory.
 */
import { basename, resolve } from 'node:path'
import type { Replacement, SalvageResult } from '../../operations/recover/salvage.ts'
import { formatLogOffsets, plural } from '../format.ts'
import { repairCommand } from '../../sources/hints.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'

const MAX_DUMP_COMMANDS = 5

/** Returns the text that says what was copied and what is missing. */
export function salvageText(result: SalvageResult): string {
  const { salvaged, batches, bytes, lostBytes, missingOffsets, correctedFields, dryRun } = result
  const { unprovenRecords: unproven, addedMarkers, transactionsInDoubt } = result
  const lines = [
    `${salvaged}: ${formatLogOffsets(result.logStartOffset, result.logEndOffset)}, ${plural(batches, 'batch', 'batches')}, ${bytes} bytes`,
  ]
  if (lostBytes.length > 0) {
    lines.push('', dryRun === true ? 'Not to be copied:' : 'Not copied:')
    for (const { file, position, bytes: size, reason } of lostBytes) {
      lines.push(`  ${basename(file)}, byte ${position}, ${size} bytes: ${reason}`)
    }
  }
  if (unproven > 0) {
    lines.push(
      '',
      `${plural(unproven, 'record')} in these bytes can still be read, but no checksum confirms them:`,
      ...dumpCommands(result),
    )
  }
  if (missingOffsets.length > 0) {
    lines.push('', 'Missing offsets:')
    for (const { first, last } of missingOffsets) {
      lines.push(last === null ? `  ${first} and above` : `  ${first} to ${last}`)
    }
  }
  if (addedMarkers.length > 0) {
    lines.push('', 'Transaction markers in the place of lost ones:')
    for (const { offset, outcome, producerId, firstOffset } of addedMarkers) {
      lines.push(`  ${offset}: ${outcome} for producer ${producerId}, from offset ${firstOffset}`)
    }
  }
  if (transactionsInDoubt.length > 0) {
    lines.push('', 'Transactions in doubt, because no file tells their outcome:')
    for (const { firstOffset, lastOffset, producerId, countsAs } of transactionsInDoubt) {
      lines.push(
        `  ${firstOffset} to ${lastOffset} of producer ${producerId}: counts as ${countsAs}`,
      )
    }
  }
  if (correctedFields.length > 0) {
    lines.push(
      '',
      'Corrected header fields, which no checksum covers and for which only one value fits:',
    )
    for (const { file, position, field, before, after } of correctedFields) {
      lines.push(`  ${basename(file)}, byte ${position}, ${field}: ${before} -> ${after}`)
    }
  }
  if (lostBytes.length + missingOffsets.length + transactionsInDoubt.length === 0)
    lines.push('', 'Nothing is missing.')
  return `${lines.join('\n')}\n`
}

function dumpCommands({ partition, unprovenOffsets }: SalvageResult): string[] {
  const commands = unprovenOffsets.slice(0, MAX_DUMP_COMMANDS).map(({ first, last }) => {
    const range = `--offset ${first}${last === null ? '' : ` --until-offset ${last + 1n}`}`
    return `  kafkats dump ${shellQuoted(partition)} ${range} --skip-damaged --print-data-log`
  })
  const more = unprovenOffsets.length - commands.length
  return more === 0 ? commands : [...commands, `  and likewise for ${plural(more, 'other range')}`]
}

/**
 * Returns the shell commands that replace each damaged partition directory with its salvaged copy.
 * They move the damaged one to the copy's path with the suffix `.damaged`.
 */
export function replacementText(results: readonly Replacement[]): string {
  const commands = results.flatMap(({ partition, salvaged, owner }) => {
    const [source, copy] = [movable(partition), movable(salvaged)]
    return [
      ...(owner === undefined ? [] : [`chown -R ${owner} ${shellQuoted(copy)}`]),
      `mv ${shellQuoted(source)} ${shellQuoted(`${copy}.damaged`)}`,
      `mv ${shellQuoted(copy)} ${shellQuoted(source)}`,
      repairCommand('recover', source),
    ]
  })
  const what = results.length === 1 ? 'the copy' : 'the copies'
  const lines = commands.map((command) => `  ${command}\n`)
  return `\nTo use ${what}, stop the broker, and run:\n${lines.join('')}`
}

/**
 * Returns a form of the path that ends with the directory's name, and that `mv` does not take for a
 * flag.
 */
function movable(path: string): string {
  return path.endsWith(basename(resolve(path))) && !path.startsWith('-') ? path : resolve(path)
}
