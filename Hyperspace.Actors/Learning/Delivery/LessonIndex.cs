using System.Runtime.InteropServices;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Lessons.Triggers;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>Indexes lessons by their triggers and tools as they arrive, so that no action waits for a scan of all lessons. This type is thread-safe.</summary>
internal sealed class LessonIndex
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Dictionary<string, LessonEntry>> _byKey = [];
    private readonly Dictionary<string, List<string>> _keysById = [];

    public LessonIndex(LessonCatalog catalog) => catalog.Observe(Apply);

    /// <summary>Returns the lessons of all scopes with a trigger that an action fires.</summary>
    public IEnumerable<LessonEntry> FindTriggered(AgentAction action) =>
        Find(TriggerMatcher.GetKeys(action)).Where(entry => GetTriggers(entry).Any(trigger => trigger.Matches(action)));

    /// <summary>Returns the lessons of all scopes that list a tool, or that have a trigger for it.</summary>
    public IEnumerable<LessonEntry> FindAbout(string tool) =>
        Find([TriggerMatcher.GetToolKey(tool), TriggerMatcher.GetToolKey("*")])
            .Where(entry => entry.Lesson.Tools.Any(listed => listed.Id == tool) || GetTriggers(entry).Any(trigger => trigger.Names(tool)));

    private static List<string> GetKeys(LessonEntry entry) =>
        [.. GetTriggers(entry).SelectMany(TriggerMatcher.GetKeys).Union(entry.Lesson.Tools.Select(tool => TriggerMatcher.GetToolKey(tool.Id)))];

    private static IEnumerable<LessonTrigger> GetTriggers(LessonEntry entry) =>
        entry.Lesson.Origins.Count == 0 ? entry.Lesson.Before : entry.Lesson.Origins.SelectMany(origin => origin.Before);

    private List<LessonEntry> Find(IEnumerable<string> keys)
    {
        lock (_gate)
        {
            return [.. keys.Distinct().Where(_byKey.ContainsKey).SelectMany(key => _byKey[key].Values).DistinctBy(entry => entry.Id)];
        }
    }

    private void Apply(CatalogChange change)
    {
        lock (_gate)
        {
            foreach (var id in change.Removed)
            {
                Remove(id);
            }

            foreach (var entry in change.Upserted.OfType<LessonEntry>())
            {
                Remove(entry.Id);
                Add(entry);
            }
        }
    }

    private void Add(LessonEntry entry)
    {
        if (entry.Lesson is { Before.Count: 0, Tools.Count: 0 } or { Section: PlaybookSections.Feedback })
        {
            return;
        }

        var keys = GetKeys(entry);
        _keysById[entry.Id] = keys;
        foreach (var key in keys)
        {
            ref var lessons = ref CollectionsMarshal.GetValueRefOrAddDefault(_byKey, key, out _);
            lessons ??= [];
            lessons[entry.Id] = entry;
        }
    }

    private void Remove(string id)
    {
        _keysById.Remove(id, out var keys);
        foreach (var key in keys ?? [])
        {
            _byKey[key].Remove(id);
            if (_byKey[key].Count == 0)
            {
                _byKey.Remove(key);
            }
        }
    }
}
