import { expect, it } from 'vitest'
import { jaasOptions } from '../../../src/base/text/jaas.ts'

const SETTING = 'plain.sasl.jaas.config'

it('reads the options of a login module, quoted or not', () => {
  const text =
    ' org.apache.kafka.PlainLoginModule required\n  username="al\\"ice" password=a\\b\n user_x="a; b=\\\\" ; '
  expect([...jaasOptions(text, SETTING)]).toEqual([
    ['username', 'al"ice'],
    ['password', 'a\\b'],
    ['user_x', 'a; b=\\'],
  ])
})

it('takes single quotes for quotes, as Java does', () => {
  const text = `Module required username='al"ice' password='it\\'s';`
  expect([...jaasOptions(text, SETTING).values()]).toEqual(['al"ice', "it's"])
})

it.each([
  'Module required username = "a" password\t=\n"b" ;',
  'Module /* why */ required username="a" /* "x"; */ password=b; // password="c"',
  '// the first line\nModule required "username"="a" // who\n password="\\142";/**/',
])('takes blanks and comments between all parts: %j', (text) => {
  expect(Object.fromEntries(jaasOptions(text, SETTING))).toEqual({ username: 'a', password: 'b' })
})

it('takes a module without options, and no comment inside quotes', () => {
  expect(jaasOptions('Module required;', SETTING).size).toBe(0)
  expect(jaasOptions('M required url="http://a/*b*/";', SETTING).get('url')).toBe('http://a/*b*/')
})

it.each([
  ['no module', 'username="alice";'],
  ['no end', 'Module required username="secret"'],
  ['an open quote', 'Module required username="secret;'],
  ['a name alone', 'Module required username="alice" secret;'],
])('refuses %s without showing it', (_, text) => {
  expect(() => jaasOptions(text, SETTING)).toThrow(/^plain\.sasl\.jaas\.config cannot be read$/)
})
