import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import type { Finding } from '../../../src/sources/finding.ts'
import { findingsText } from '../../../src/render/verify-text.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { verified } from '../../support/verified.ts'
import { needLinux } from '../../support/linux.ts'

/** A log directory in a directory with a blank. */
function copiedLogDir(): string {
  const logDir = join(temporaryDir(), 'my data')
  cpSync(join(FIXTURES, 'broker-4.1.0'), logDir, { recursive: true })
  return logDir
}

function problemsOf(path: string): readonly Finding[] {
  return verified([path]).findings.filter(({ severity }) => severity !== 'info')
}

/** Runs the last line of the hint as it is printed. */
function pasteHint(finding: Finding | undefined): void {
  const text = findingsText({
    ...{ partitions: 1, segments: 0, bytes: 0, batches: 0, records: 0, seconds: 0 },
    findings: finding === undefined ? [] : [finding],
  })
  const [, command = ''] = /Hint: .*\n *(.*)\n/.exec(text) ?? []
  execFileSync('sh', ['-ec', command])
}

describe('a partition that was copied into its own directory', () => {
  function nest(logDir: string): string {
    const dir = join(logDir, 'payments-0')
    renameSync(dir, `${dir}.moved`)
    mkdirSync(dir)
    renameSync(`${dir}.moved`, join(dir, 'payments-0'))
    return dir
  }

  it('is reported as that, with a command that moves the files up', () => {
    needLinux()
    const logDir = copiedLogDir()
    const dir = nest(logDir)
    const found = problemsOf(logDir)
    const [to, from] = [dir, join(dir, 'payments-0')].map(shellQuoted)
    expect(found).toEqual([
      {
        code: 'N9-folder-too-deep',
        severity: 'error',
        file: dir,
        message: `the files of the partition are one directory too deep, in ${join(dir, 'payments-0')}: a broker does not find them`,
        hint: `move them up, before a broker starts:\nmv ${from}/* ${to} && rmdir ${from}`,
      },
    ])
    pasteHint(found[0])
    expect(problemsOf(logDir)).toEqual([])
  })

  it('is reported, too, if a broker has created an empty log there', () => {
    needLinux()
    const logDir = copiedLogDir()
    const dir = nest(logDir)
    for (const suffix of ['log', 'index', 'timeindex']) {
      writeFileSync(join(dir, `${'0'.repeat(20)}.${suffix}`), '')
    }
    const found = problemsOf(logDir)
    expect(found.map(({ code }) => code)).toEqual(['N9-folder-too-deep'])
    pasteHint(found[0])
    expect(problemsOf(logDir)).toEqual([])
  })

  it('is an unknown directory beside a log with records', () => {
    const logDir = copiedLogDir()
    const dir = join(logDir, 'keyed-0')
    mkdirSync(join(dir, 'keyed-0'))
    cpSync(join(logDir, 'keyed-1'), join(dir, 'keyed-0'), { recursive: true })
    expect(problemsOf(logDir)).toEqual([])
  })
})

describe('files that macOS has put beside others', () => {
  function addMacOsFiles(dir: string): void {
    for (const entry of readdirSync(dir, { withFileTypes: true, recursive: true })) {
      if (entry.isFile()) writeFileSync(join(entry.parentPath, `._${entry.name}`), 'Mac OS X')
    }
  }

  it('are one finding for a log directory, with a command that removes them all', () => {
    needLinux()
    const logDir = copiedLogDir()
    addMacOsFiles(logDir)
    const found = problemsOf(logDir)
    expect(found).toEqual([
      {
        code: 'N10-macos-files',
        severity: 'fatal',
        file: logDir,
        message:
          'a broker does not start with 366 files that macOS added, with names that begin with "._"',
        hint: `remove what macOS has added:\nfind '${logDir}' -name '._*' -type f -delete`,
      },
    ])
    pasteHint(found[0])
    expect(readdirSync(logDir, { recursive: true }).join('\n')).not.toContain('._')
  })

  it('are one finding for a partition that is checked alone', () => {
    needLinux()
    const dir = join(copiedLogDir(), 'keyed-0')
    addMacOsFiles(dir)
    const found = problemsOf(dir)
    expect(found.map(({ code, file }) => [code, file])).toEqual([['N10-macos-files', dir]])
    pasteHint(found[0])
    expect(problemsOf(dir)).toEqual([])
  })

  it('are no problem if their names are not like those of a log', () => {
    const logDir = copiedLogDir()
    writeFileSync(join(logDir, 'keyed-0/._leader-epoch-checkpoint'), 'Mac OS X')
    expect(problemsOf(logDir)).toEqual([])
  })

  it('can be beside a snapshot of the metadata log', () => {
    const logDir = copiedLogDir()
    const name = '._00000000000000000337-0000000001.checkpoint'
    writeFileSync(join(logDir, '__cluster_metadata-0', name), 'Mac OS X')
    expect(problemsOf(logDir).map(({ code, file }) => [code, file])).toEqual([
      ['N10-macos-files', logDir],
    ])
  })
})
