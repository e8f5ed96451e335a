import type { StepCounts, TaskResult } from '../../../../../sdk/typescript/src/api'
import { type Query, useQuery } from '../../data'
import { duration } from '../../format'
import { getMember, stringifyJson } from '../../json'
import { peer } from '../../peer'
import { fileName, isFile } from '../files'

const pollInterval = 2000
const maxTitleLength = 300

const hasEnded = (task: TaskResult): boolean => Boolean(task.endedAt)

export const useTask = (taskId: string): Query<TaskResult> => useQuery(() => peer.recursive.get({ taskId, withInput: true }), taskId, pollInterval, hasEnded)

/** The counts of a task's steps, including those of nested plans. */
export const useProgress = (taskId: string): StepCounts | undefined =>
  useQuery(() => peer.recursive.get({ taskId, progressOnly: true }), taskId, pollInterval, hasEnded).data?.progress

/** A task's request as one line. The input can be large, so it is not polled. */
export const useTitle = (taskId: string): string | undefined =>
  useQuery(async () => describe(await peer.recursive.get({ taskId, progressOnly: true, withInput: true })), taskId).data

function findTexts(value: unknown): string[] {
  if (isFile(value)) return [fileName(value)]
  if (typeof value === 'string') return [value]
  return typeof value === 'object' ? Object.values(value ?? {}).flatMap(findTexts) : []
}

/** Returns a request as one line. Structured input is shown by its text fields, which usually hold the question. */
export const describe = (task: TaskResult): string =>
  (findTexts(task.input).join(' · ') || stringifyJson(getMember(task, 'input') ?? null)).slice(0, maxTitleLength)

/** Returns the status to show. A plan with a failed step needs attention, also while its other steps run. */
export function statusOfTask(status: string, steps: StepCounts | undefined): string {
  if (!steps || status === 'completed' || status === 'canceled') return status
  const isBlocked = status === 'working' && Boolean(steps.waitReason)
  return isBlocked || (steps.total > 1 && steps.failed > 0) ? 'needs attention' : status
}

/** A period in Unix milliseconds. */
export interface Span {
  start: number
  end: number
}

export const spanOf = (startedAt: string, endedAt: string | null): Span => ({ start: Date.parse(startedAt), end: endedAt ? Date.parse(endedAt) : Date.now() })

export const lengthOf = (span: Span): string => duration(span.end - span.start)
