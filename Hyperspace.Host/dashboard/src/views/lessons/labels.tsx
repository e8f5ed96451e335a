import type { JSX } from 'preact'

const origins: Record<string, string> = {
  person: 'written or approved by a person',
  agent: 'by an agent',
  web: 'by an agent that read a web page',
  stranger: 'by an agent that read a stranger’s text',
}

const audiences: Record<string, string> = { private: 'this peer only', public: 'the public', 'a former circle': 'a former circle' }

export const shortId = (id: string): string => id.slice(0, 8)

export const describeAudience = (audience: string): string => (Object.hasOwn(audiences, audience) ? String(audiences[audience]) : `the circle ${audience}`)

export function Origin({ of = 'agent' }: { of: string | undefined }): JSX.Element {
  return <span class={of === 'web' || of === 'stranger' ? 'status warn' : ''}>{origins[of]}</span>
}
