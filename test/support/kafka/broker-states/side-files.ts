import { appendFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  type BrokerState,
  METADATA,
  OTHER_ID,
  write,
  append,
  remove,
  replace,
  cut,
  nul,
  epochs,
  topicId,
  quorum,
  yes,
  no,
} from './changes.ts'

export const SIDE_FILES: readonly BrokerState[] = [
  no('partition.metadata empty', write(topicId, '')),
  no('partition.metadata of NULs', write(topicId, nul(43))),
  no('partition.metadata without its second line', write(topicId, 'version: 0\n')),
  no('partition.metadata with a short id', write(topicId, 'version: 0\ntopic_id: abc')),
  no(
    'partition.metadata with the zero id',
    write(topicId, 'version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAA'),
  ),
  no(
    'partition.metadata with a word for its version',
    replace(topicId, 'version: 0', 'version: x'),
  ),
  yes('partition.metadata of version 1', replace(topicId, 'version: 0', 'version: 1')),
  yes('partition.metadata with more lines', append(topicId, '\nmore: 1\n')),
  yes('partition.metadata missing', remove(topicId)),
  yes('partition.metadata of another topic', write(topicId, `version: 0\ntopic_id: ${OTHER_ID}`)),
  no('leader-epoch-checkpoint of NULs', write(epochs, nul(20))),
  no('leader-epoch-checkpoint of version 1', write(epochs, '1\n1\n0 0\n')),
  no('leader-epoch-checkpoint with too few lines', write(epochs, '0\n3\n0 0\n')),
  no('leader-epoch-checkpoint with a blank line', write(epochs, '0\n1\n0 0\n\n')),
  no('leader-epoch-checkpoint with a word', write(epochs, '0\n1\n0 x\n')),
  no('leader-epoch-checkpoint with three fields', write(epochs, '0\n1\n0 0 0\n')),
  no(
    'leader-epoch-checkpoint that is not UTF-8',
    write(epochs, Buffer.from([0x30, 0x0a, 0xff, 0x0a])),
  ),
  yes('leader-epoch-checkpoint empty', write(epochs, '')),
  yes('leader-epoch-checkpoint missing', remove(epochs)),
  yes('leader-epoch-checkpoint with a version only', write(epochs, '0\n')),
  yes('leader-epoch-checkpoint that does not rise', write(epochs, '0\n3\n5 10\n2 20\n3 5\n')),
  yes('leader-epoch-checkpoint beyond the log end', write(epochs, '0\n2\n0 0\n3 9999\n')),
  no('leader-epoch-checkpoint with a negative epoch', write(epochs, '0\n1\n-1 0\n')),
  no('leader-epoch-checkpoint with a negative offset', write(epochs, '0\n1\n0 -5\n')),
  no('quorum-state empty', write(quorum, '')),
  no('quorum-state of NULs', write(quorum, nul(125))),
  no('quorum-state cut in half', cut(quorum, 60)),
  no('quorum-state without data_version', replace(quorum, ',"data_version":0', '')),
  no('quorum-state of version 9', replace(quorum, '"data_version":0', '"data_version":9')),
  yes('quorum-state missing', remove(quorum)),
  yes('quorum-state with blanks', replace(quorum, ',"data_version"', ' , "data_version"')),
  no('quorum-state in two lines', replace(quorum, ',"data_version"', ',\n"data_version"')),
  yes('quorum-state with NULs after it', append(quorum, nul(100))),
  yes('quorum-state with a second line', append(quorum, '\nmore')),
  no('quorum-state without votedId', replace(quorum, '"votedId":-1,', '')),
  yes('quorum-state with another field', replace(quorum, '{"clusterId"', '{"more":1,"clusterId"')),
  yes(
    'quorum-state of version 1',
    write(
      quorum,
      '{"leaderId":1,"leaderEpoch":3,"votedId":-1,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA","data_version":1}',
    ),
  ),
  no('quorum-state with a leader below -1', replace(quorum, '"leaderId":1', '"leaderId":-2')),
  no(
    'quorum-state without voters',
    replace(quorum, /"currentVoters":\[.*\]/, '"currentVoters":null'),
  ),
  no(
    'quorum-state with a number for its cluster',
    replace(quorum, '"clusterId":""', '"clusterId":5'),
  ),
  no(
    'quorum-state with text for its epoch',
    replace(quorum, /"leaderEpoch":(\d+)/, '"leaderEpoch":"$1"'),
  ),
  yes(
    'quorum-state with a negative epoch',
    replace(quorum, /"leaderEpoch":\d+/, '"leaderEpoch":-1'),
  ),
  yes('quorum-state of other voters', replace(quorum, '"voterId":1', '"voterId":9')),
  no(
    'the metadata log with another topic id',
    write(`${METADATA}/partition.metadata`, `version: 0\ntopic_id: OhBtE3USSg6flJqCxqDQDw`),
  ),
  yes('the metadata log without a topic id', remove(`${METADATA}/partition.metadata`)),
  yes('bootstrap.checkpoint missing', remove('bootstrap.checkpoint')),
  no('bootstrap.checkpoint of NULs', write('bootstrap.checkpoint', nul(200))),
  yes('bootstrap.checkpoint with a part of it again', (logDir) => {
    const path = join(logDir, 'bootstrap.checkpoint')
    appendFileSync(path, readFileSync(path).subarray(90))
  }),
  yes('bootstrap.checkpoint with a torn end', append('bootstrap.checkpoint', nul(5))),
  no('bootstrap.checkpoint empty', write('bootstrap.checkpoint', '')),
]

export const CHECKPOINTS: readonly BrokerState[] = [
  'recovery-point',
  'log-start',
  'replication',
  'cleaner',
].flatMap((kind) => {
  const path = `${kind}-offset-checkpoint`
  return [
    no(`${path} with a line aa`, write(path, '0\n1\naa\n')),
    no(`${path} of NULs`, write(path, nul(30))),
    no(`${path} with too few lines`, write(path, '0\n2\ntrimmed 0 1\n')),
    no(`${path} of version 1`, write(path, '1\n0\n')),
    yes(`${path} with a word for an offset`, write(path, '0\n1\ntrimmed 0 x\n')),
    yes(`${path} with a word before a missing line`, write(path, '0\n2\ntrimmed 0 x\n')),
    yes(`${path} with a negative count`, write(path, '0\n-1\ntrimmed 0 5\n')),
    yes(`${path} empty`, write(path, '')),
    yes(`${path} missing`, remove(path)),
    yes(`${path} of a missing partition`, write(path, '0\n1\ngone 0 5\n')),
    yes(`${path} beyond the log end`, write(path, '0\n1\ntrimmed 0 9999\n')),
    yes(`${path} below 0`, write(path, '0\n1\ntrimmed 0 -5\n')),
  ]
})
