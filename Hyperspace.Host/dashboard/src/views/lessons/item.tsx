import type { JSX } from 'preact'
import type { Circle, Lesson } from '../../../../../sdk/typescript/src/api'
import { Audience, LessonText, Peer, Status, When } from '../../components'
import { toolName } from '../../format'
import { Counts } from '../evidence'
import { describeCheck } from '../playbook'
import { LessonActions, type OpenDialog } from './actions'
import { Conflicts } from './conflicts'
import type { Filters } from './filters'
import { describeAudience, Origin, shortId } from './labels'

/** A lesson's audience, and every state that restricts it. */
export function Stage({ of: lesson }: { of: Lesson }): JSX.Element {
  return (
    <>
      {lesson.audience === 'a former circle' ? <Status of={lesson.audience} /> : <Audience of={lesson.audience} />}
      <Status of={lesson.status} />
      {lesson.heldFor != null && <span class="status warn">held for {describeAudience(lesson.heldFor)}</span>}
      {lesson.reason === 'awaits-review' && <span class="status warn">awaiting an admin’s review</span>}
      {lesson.replacedBy != null && <Status of={`replaced by ${shortId(lesson.replacedBy)}`} />}
      {(lesson.reason === 'outvoted' || lesson.reason === 'disputed') && <span class="status warn">{lesson.reason}</span>}
      {lesson.toolChanged && <span class="status warn">tool changed</span>}
    </>
  )
}

/** The reason that agents do not receive a lesson, with a link to its playbook if the remedy is there. */
export function Explanation({ of: lesson }: { of: Lesson }): JSX.Element | null {
  if (lesson.explanation == null) return null
  return (
    <small>
      <span>Not delivered because {lesson.explanation}.</span>
      {(lesson.reason === 'frozen' || lesson.reason === 'suspended') && <a href={`#/runs/${encodeURIComponent(lesson.taskType)}`}>Resume its playbook</a>}
    </small>
  )
}

export function Ratings({ of: { ratings } }: { of: Lesson }): JSX.Element | null {
  if (ratings.length === 0) return null
  return (
    <small>
      Used by
      {ratings.map(({ peerId, helpful, wrong }) => (
        <span key={peerId}>
          <Peer id={peerId} />:{helpful > 0 && <span class="good"> helped {helpful}×</span>}
          {wrong > 0 && <span class="bad"> wrong {wrong}×</span>}
        </span>
      ))}
    </small>
  )
}

interface Props {
  lesson: Lesson
  circles: Circle[]
  select: Filters['select']
  open: (dialog: OpenDialog) => void
}

export function LessonItem({ lesson, circles, select, open }: Props): JSX.Element {
  const { project, taskType, tools, evidence } = lesson
  const link = `#/lessons/show/${lesson.id}`
  return (
    <li>
      <div>
        <p class={lesson.status === 'retired' || lesson.status === 'hidden' ? 'muted' : ''}>
          <LessonText of={lesson.text} />
        </p>
        <small>
          <a href={link} title="Show this lesson’s trigger and source">
            <code>{shortId(lesson.id)}</code>
          </a>
          {project != null && (
            <button class="plain" title="Show this project’s lessons" onClick={() => select({ project })}>
              {project}
            </button>
          )}
          {taskType !== 'general' && (
            <button class="plain" title="Show this task type’s lessons" onClick={() => select({ taskType })}>
              #{taskType}
            </button>
          )}
          {lesson.check && <a href={link}>{describeCheck(lesson.check)}</a>}
          <span>
            {lesson.reviewer != null && `${lesson.reviewer}, reviewer at `}
            <Peer id={lesson.author} />
          </span>
          <When at={lesson.createdAt} />
          {tools.length > 0 && <span title={tools.join('\n')}>about {tools.map(toolName).join(', ')}</span>}
          {lesson.generated ? <span>generated from runs{lesson.rewords != null && ', then edited'}</span> : <Origin of={lesson.origin} />}
          <Stage of={lesson} />
          {evidence && evidence.shown > 0 && <Counts of={evidence} />}
        </small>
        <Ratings of={lesson} />
        <Explanation of={lesson} />
        <Conflicts of={lesson} open={open} />
      </div>
      <LessonActions of={lesson} circles={circles} open={open} />
    </li>
  )
}
