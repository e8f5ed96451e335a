import { useState } from 'preact/hooks'
import type { Circle, Lesson } from '../../../../sdk/typescript/src/api'
import { Card, Empty, QueryResult } from '../components'
import { useQuery } from '../data'
import { count, number } from '../format'
import { peer } from '../peer'
import { useDialog } from './lessons/actions'
import { Pending, TakenDown } from './lessons/decisions'
import { FilterBar, useFilters } from './lessons/filters'
import { AddDialog } from './lessons/forms'
import { LessonItem } from './lessons/item'

const pageSize = 50
const pollInterval = 3000

/** The list of lessons: by preset, by status and task type (STATUS/TYPE), or with a draft about an error (add/ERROR). */
export function Lessons({ rest: [preset = '', value = ''], circles }: { rest: string[]; circles: Circle[] }) {
  const filters = useFilters(preset, value)
  const { params, select } = filters
  const [draft, setDraft] = useState<string>()
  const [saved, setSaved] = useState<Lesson>()
  const page = useQuery(() => peer.lessons.list({ ...params, limit: pageSize }), JSON.stringify(params), pollInterval)
  const pending = useQuery(() => peer.lessons.pending({ limit: 10 }), 0, pollInterval)
  const onDone = (lesson?: Lesson) => {
    setSaved(lesson)
    page.refresh()
    pending.refresh()
  }
  const [dialog, open] = useDialog(onDone)
  const shownDraft = preset === 'add' ? `"${value}": ` : draft
  const closeDraft = () => (preset === 'add' ? location.replace('#/lessons') : setDraft(undefined))
  const total = page.data?.total ?? 0
  const turnTo = (offset: number) => select({ offset: offset > 0 ? String(offset) : '' })
  return (
    <>
      {!!pending.data?.total && <Pending of={pending.data} open={open} />}
      <Card title={page.data ? count(total, 'lesson') : 'Lessons'} note={<button class="primary" onClick={() => setDraft('')}>Add a lesson</button>}>
        <FilterBar of={filters} circles={circles} />
        {saved?.redacted && <p class="warn" role="status">{saved.redacted}</p>}
        {!!saved?.conflicts?.length && <p class="warn" role="status">The saved lesson may contradict an earlier one. <a href={`#/lessons/show/${saved.id}`}>Compare them</a></p>}
        <QueryResult of={page}>
          {({ lessons }) =>
            lessons.length > 0 ? (
              <ul class="lessons">{lessons.map(lesson => <LessonItem key={lesson.id} lesson={lesson} circles={circles} select={select} open={open} />)}</ul>
            ) : filters.isFiltered ? (
              <Empty title="No matching lessons" />
            ) : (
              <Empty title="No lessons yet">
                Your agents record lessons as they work. Run <code>hyperspace mcp install</code> to connect an agent.
              </Empty>
            )
          }
        </QueryResult>
        {(params.offset > 0 || total > pageSize) && (
          <p class="lesson-actions lesson-pages">
            {params.offset < total && <span class="muted">{number(params.offset + 1)} to {number(Math.min(total, params.offset + pageSize))} of {number(total)}</span>}
            {params.offset > 0 && <button onClick={() => turnTo(params.offset - pageSize)}>Previous</button>}
            {params.offset + pageSize < total && <button onClick={() => turnTo(params.offset + pageSize)}>Next</button>}
          </p>
        )}
      </Card>
      {!!page.data?.takenDown?.length && <TakenDown of={page.data.takenDown} open={open} />}
      {shownDraft !== undefined && <AddDialog draft={shownDraft} circles={circles} onClose={closeDraft} onDone={lesson => (closeDraft(), onDone(lesson))} />}
      {dialog}
    </>
  )
}
