import { expect, test } from 'vitest'
import { wrap } from '../../src/render/wrap.ts'

test('lines break at blanks, and an indent stays', () => {
  expect(wrap('  one two three', 9)).toBe('  one two\nthree')
  expect(wrap('a\nb\tc', 9)).toBe('a\\nb\\tc')
  expect(wrap('', 9)).toBe('')
})

test.each([
  ['Error: /var/lib/kafka-0.log: damaged'],
  ['in /data/my big disk/kafka logs/t-0/0.log: damaged'],
  ['(/data/my disk/t-0)'],
  [`"kafkats recover '/data/my disk' --salvage DIR" copies it`],
  [`"kafkats dump '/it'\\''s a disk'" shows it`],
])('a path stays whole, also one with blanks: %s', (text) => {
  const [path = ''] = /\/.*(?:log|t-0|disk)(?=[:)'])/.exec(text) ?? []
  expect(path).not.toBe('')
  expect(
    wrap(text, 10)
      .split('\n')
      .some((line) => line.includes(path)),
  ).toBe(true)
})

test('a path does not take the text that follows with it', () => {
  expect(wrap('/data/t-0: the end is damaged', 12)).toBe('/data/t-0:\nthe end is\ndamaged')
  expect(wrap('/data/a and /data/b', 8)).toBe('/data/a\nand\n/data/b')
})

test('a command stays on one line: its first line alone may do something else', () => {
  const command = '"kafkats recover ledger-0 --salvage DIR"'
  expect(wrap(`valid records follow: ${command} copies them`, 30)).toBe(
    `valid records follow:\n${command}\ncopies them`,
  )
})
