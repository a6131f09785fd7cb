import { expect, it } from 'vitest'
import { groupsOf } from '../../src/member/coordinator-answers.ts'

it.each([
  { api: 'OffsetCommit', request: { groupId: '' }, ids: [''] },
  { api: 'OffsetFetch 7', request: { groupId: '', groups: [] }, ids: [''] },
  { api: 'OffsetFetch 8', request: { groupId: '', groups: [{ groupId: 'g' }] }, ids: ['g'] },
  { api: 'DeleteGroups', request: { groupsNames: ['', 'g'] }, ids: ['', 'g'] },
])('$api waits for the replicas of the groups that it names', ({ request, ids }) => {
  expect(groupsOf(request)).toEqual(ids)
})
