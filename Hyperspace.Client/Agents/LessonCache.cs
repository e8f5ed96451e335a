using Hyperspace.Client.Api;

namespace Hyperspace.Client.Agents;

/// <summary>Holds the last lessons for the runs that the peer does not answer. This type is thread-safe.</summary>
internal sealed class LessonCache(TimeProvider time)
{
    private const int MaxEntries = 1000;
    private static readonly TimeSpan Lifetime = TimeSpan.FromHours(1);

    private readonly Lock _gate = new();
    private readonly OrderedDictionary<string, (AgentGuidance Guidance, long StoredAt)> _entries = [];

    public void Add(AgentStep step, AgentGuidance guidance)
    {
        // The lessons for a worker's task depend on its caller, so they must not serve another run.
        if (guidance.Exposure is not { } exposure || step.Assignment is not null)
        {
            return;
        }

        lock (_gate)
        {
            _entries.Remove(GetControlKey(step));
            foreach (var key in exposure.HeldOut ? [GetControlKey(step)] : GetSharedKeys(step))
            {
                _entries.Remove(key);
                _entries.Add(key, (guidance with { Matches = null, Exposure = exposure with { Share = 0 } }, time.GetTimestamp()));
                if (_entries.Count > MaxEntries)
                {
                    _entries.RemoveAt(0);
                }
            }
        }
    }

    public AgentGuidance? Find(AgentStep step)
    {
        string[] keys = step is { Lessons: false } or { Assignment.Caller.HeldOut: true } ? [] : [GetControlKey(step), .. GetSharedKeys(step)];
        lock (_gate)
        {
            return keys.Where(_entries.ContainsKey)
                .Select(key => _entries[key])
                .FirstOrDefault(entry => time.GetElapsedTime(entry.StoredAt) < Lifetime)
                .Guidance;
        }
    }

    public void Clear()
    {
        lock (_gate)
        {
            _entries.Clear();
        }
    }

    // A conversation that is held out stays so, and no other receives its reduced lessons. No caller receives the lessons that were selected for another.
    private static string GetControlKey(AgentStep step) => $"control\n{step.OnBehalfOf}\n{step.User}\n{step.Conversation}\n{step.Lessons}";

    private static string[] GetSharedKeys(AgentStep step) => [$"tools\n{step.OnBehalfOf}\n{string.Join('\n', step.Tools ?? [])}", $"latest\n{step.OnBehalfOf}"];
}
