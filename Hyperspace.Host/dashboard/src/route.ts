// The address holds the view and its filters, as in #/lessons?status=held. Back therefore restores them, and the menu's links have none.
import { computed, signal } from '@preact/signals'

const hash = signal(location.hash)
addEventListener('hashchange', () => (hash.value = location.hash))

const url = computed(() => new URL(`/${hash.value.replace(/^#\/*/, '')}`, location.origin))

/** The name of the view, followed by its arguments. */
export const segments = computed((): string[] => url.value.pathname.slice(1).split('/').map(decodeURIComponent))

/** Returns a filter's value in the address, and a function that changes it without adding an entry to the browser's history. */
export function useFilter(name: string, defaultValue = ''): [value: string, change: (value: string) => void] {
  function change(value: string): void {
    const changed = new URL(url.value)
    if (value === defaultValue) changed.searchParams.delete(name)
    else changed.searchParams.set(name, value)
    history.replaceState(history.state, '', `#${changed.pathname}${changed.search}`)
    hash.value = location.hash
  }
  return [url.value.searchParams.get(name) ?? defaultValue, change]
}

/** A filter with fixed values. The first is the default, and replaces an unknown value in the address. */
export function useChoice<T extends string>(name: string, choices: readonly T[]): [value: T, change: (value: string) => void] {
  const [value, change] = useFilter(name, choices[0])
  return [choices.find(choice => choice === value) ?? choices[0]!, change]
}

/** A filter that is a count, such as the number of rows shown. */
export function useCount(name: string, defaultValue: number): [value: number, change: (value: number) => void] {
  const [value, change] = useFilter(name, String(defaultValue))
  return [/^\d{1,6}$/.test(value) ? Number(value) : defaultValue, count => change(String(count))]
}
