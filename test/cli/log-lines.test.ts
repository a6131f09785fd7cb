import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { LogLines } from '../../src/cli/log-lines.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'

it.each([10_000, -3_600_000])(
  'prints 20 lines and counts the rest, until the clock has moved by %i ms',
  (ms) => {
    let now = 0
    const lines: string[] = []
    const log = new LogLines(
      (line) => lines.push(line),
      () => now,
    )
    for (let i = 1; i <= 25; i++) log.log(`line ${i}`)
    expect(lines).toHaveLength(20)
    now = ms
    log.log('later')
    expect(lines.slice(20)).toEqual(['… and 5 more lines like these\n', 'later\n'])
    for (let i = 0; i < 20; i++) log.log('more')
    log.end()
    expect(lines.at(-1)).toBe('… and 1 more lines like these\n')
  },
)

it('makes one line of anything, of bounded length', () => {
  const lines: string[] = []
  const log = new LogLines((line) => lines.push(line))
  log.log('two\nlines and \x1b[31mred')
  log.log('x'.repeat(1000))
  expect(lines[0]).toBe('two lines and \\x1b[31mred\n')
  expect(lines[1]).toHaveLength(502)
})

it('has time and level in front, or is an object a line', () => {
  const lines: string[] = []
  const log = new LogLines(
    (line) => lines.push(line),
    () => Date.parse('2026-01-01T00:00:00Z'),
  )
  log.format = 'text'
  log.logUnlimited('opened')
  log.format = 'json'
  log.log('a "quoted" reason')
  expect(lines).toEqual([
    '2026-01-01T00:00:00.000Z INFO  opened\n',
    '{"time":"2026-01-01T00:00:00.000Z","level":"warn","message":"a \\"quoted\\" reason"}\n',
  ])
})

it('drops lines while megabytes wait for the reader of stderr', () => {
  const stderr = { writableLength: 1e7, write: vi.fn() }
  const spy = vi.spyOn(process, 'stderr', 'get').mockReturnValue(stderr as never)
  onTestFinished(() => spy.mockRestore())
  const log = new LogLines()
  log.log('dropped')
  stderr.writableLength = 0
  log.log('printed')
  expect(stderr.write.mock.calls).toEqual([['printed\n']])
})

it('writes to a terminal past the stream that would wait for it', async () => {
  const path = join(temporaryDir(), 'terminal')
  const stderr = { isTTY: true, fd: openSync(path, 'w'), writableLength: 0, write: vi.fn() }
  onTestFinished(() => closeSync(stderr.fd))
  using spy = vi.spyOn(process, 'stderr', 'get')
  spy.mockReturnValue(stderr as never)
  const log = new LogLines()
  log.writeInBackground()
  for (const line of 'abc') log.log(line)
  await expect.poll(() => readFileSync(path, 'utf8')).toBe('a\nb\nc\n')
  expect(stderr.write).not.toHaveBeenCalled()
})
