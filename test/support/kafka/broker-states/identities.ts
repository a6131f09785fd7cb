import { cpSync } from 'node:fs'
import { join } from 'node:path'
import {
  type BrokerState,
  ROOT,
  SMALL,
  METADATA,
  all,
  write,
  append,
  remove,
  replace,
  cut,
  nul,
  yes,
  no,
  second,
  TWO,
  inSecond,
} from './changes.ts'

export const META_PROPERTIES: readonly BrokerState[] = [
  no('meta.properties missing', remove('meta.properties')),
  no('meta.properties empty', write('meta.properties', '')),
  no('meta.properties of NULs', write('meta.properties', nul(100))),
  no('meta.properties of version 2', replace('meta.properties', 'version=1', 'version=2')),
  no(
    'meta.properties with a word for its version',
    replace('meta.properties', 'version=1', 'version=one'),
  ),
  no('meta.properties without cluster.id', replace('meta.properties', /cluster\.id.*/, '')),
  no('meta.properties without node.id', replace('meta.properties', /node\.id.*/, '')),
  no(
    'meta.properties with a word for node.id',
    replace('meta.properties', /node\.id.*/, 'node.id=one'),
  ),
  no(
    'meta.properties with a short directory.id',
    replace('meta.properties', /directory\.id.*/, 'directory.id=abc'),
  ),
  no(
    'meta.properties with a reserved directory.id',
    replace('meta.properties', /directory\.id.*/, 'directory.id=AAAAAAAAAAAAAAAAAAAAAA'),
  ),
  yes('meta.properties without directory.id', replace('meta.properties', /directory\.id.*/, '')),
  yes('meta.properties with other lines', append('meta.properties', '! x\r\nmore: 1\r\n')),
  yes(
    'meta.properties of version 0',
    all(
      replace('meta.properties', 'version=1', 'version=0'),
      replace('meta.properties', 'node.id', 'broker.id'),
    ),
  ),
  no(
    'meta.properties of version 0 without broker.id',
    replace('meta.properties', 'version=1', 'version=0'),
  ),
  no(
    'meta.properties with a negative node.id',
    replace('meta.properties', /node\.id.*/, 'node.id=-1'),
  ),
  no('meta.properties cut in half', cut('meta.properties', 60)),
]

export const TWO_ROOTS: readonly BrokerState[] = [
  yes('two log directories', second, TWO),
  no(
    'two log directories, the second without meta.properties',
    all(second, inSecond(remove('meta.properties'))),
    TWO,
  ),
  no(
    'two log directories of two clusters',
    all(
      second,
      inSecond(replace('meta.properties', /cluster\.id.*/, 'cluster.id=AAAAAAAAAAAAAAAAAAAAZw')),
    ),
    TWO,
  ),
  no(
    'two log directories of two nodes',
    all(second, inSecond(replace('meta.properties', /node\.id.*/, 'node.id=2'))),
    TWO,
  ),
  no(
    'two log directories with one id',
    all(second, (logDir) =>
      cpSync(join(logDir, 'meta.properties'), join(`${logDir}-b`, 'meta.properties')),
    ),
    TWO,
  ),
  no(
    'one partition in two log directories',
    all(second, (logDir) =>
      cpSync(join(logDir, SMALL), join(`${logDir}-b`, SMALL), { recursive: true }),
    ),
    TWO,
  ),
  no(
    'the metadata log in two log directories',
    all(second, (logDir) =>
      cpSync(join(logDir, METADATA), join(`${logDir}-b`, METADATA), { recursive: true }),
    ),
    TWO,
  ),
  yes(
    'two partitions of a topic in two log directories',
    all(second, (logDir) =>
      cpSync(join(ROOT, 'keyed-1'), join(`${logDir}-b`, 'keyed-1'), { recursive: true }),
    ),
    TWO,
  ),
]
