using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Host.Cli.Playbooks;

/// <summary>A lesson and the item that replaces it.</summary>
internal sealed record EditedLesson(Lesson Old, ListedLesson New);

/// <summary>Decides how a list changes a playbook. Only the lessons that the list's export had can be edited or deleted. This type does no I/O.</summary>
internal sealed class PlaybookChanges
{
    private const string SourcePrefix = "playbook export, id:";

    /// <param name="list">The list.</param>
    /// <param name="taskType">The playbook's task type.</param>
    /// <param name="known">The playbook's lessons, in all stages.</param>
    /// <param name="redact">Returns a new lesson's text as the peer stores it.</param>
    public PlaybookChanges(LessonList list, string taskType, IReadOnlyList<Lesson> known, Func<string, string> redact)
    {
        var byText = known.ToLookup(lesson => GetKey(lesson.Text));
        var items = list.Lessons.Select(item => byText.Contains(GetKey(item.Text)) ? item : item with { Text = redact(item.Text) }).ToList();
        var wantedIds = items.Select(item => item.Id).ToHashSet();

        // Another task type's own lesson can have an exported lesson's text.
        var isExportedType = list.TaskType is { } type && TaskTypes.Normalize(type) == taskType;
        var exported = known
            .Where(lesson => isExportedType || lesson.Source?.StartsWith(SourcePrefix, StringComparison.Ordinal) == true)
            .ToLookup(lesson => ListedLesson.From(lesson).Id);
        var imported = known
            .Where(lesson => IsCurrent(lesson) && !wantedIds.Contains(ListedLesson.From(lesson).Id))
            .Select(lesson => lesson.Source)
            .ToHashSet();
        Deleted = [.. exported.Where(same => list.ExportedIds.Contains(same.Key) && !wantedIds.Contains(same.Key)).SelectMany(same => same).Where(IsCurrent)];
        var unwanted = Deleted.ToHashSet();
        foreach (var item in items.DistinctBy(item => GetKey(item.Text)))
        {
            var same = byText[GetKey(item.Text)].ToList();
            var kept = same.FindAll(lesson => lesson.ReplacedBy is null && !unwanted.Contains(lesson));
            var earlier = same.Concat(item.ExportedId is { } id ? exported[id] : []).FirstOrDefault(unwanted.Contains);
            if (kept.Exists(ListedLesson.IsExported))
            {
                Unchanged++;
            }
            else if (kept.Count == 0 && earlier is not null)
            {
                Edited.Add(new(earlier, item));
                unwanted.Remove(earlier);
            }
            else if (same.Count > 0)
            {
                // Adding the text again would approve a held lesson, or bring back one that was replaced.
                Inactive.Add(same[0]);
            }
            else if (item.ExportedId is { } origin && (exported[origin].Any(lesson => lesson.ReplacedBy is not null) || imported.Contains(GetSource(origin))))
            {
                Conflicts.Add(item);
            }
            else
            {
                Added.Add(item);
            }
        }

        Deleted.RemoveAll(lesson => !unwanted.Contains(lesson));
    }

    public List<ListedLesson> Added { get; } = [];

    public List<EditedLesson> Edited { get; } = [];

    public List<Lesson> Deleted { get; }

    /// <summary>The lessons that have an item's text, and that stay held or retired.</summary>
    public List<Lesson> Inactive { get; } = [];

    /// <summary>The items whose lessons were replaced after the export. An edit would undo that change, and an addition would contradict it.</summary>
    public List<ListedLesson> Conflicts { get; } = [];

    public int Unchanged { get; }

    /// <summary>Returns the source of a lesson that was imported from an exported item.</summary>
    public static string GetSource(string exportedId) => SourcePrefix + exportedId;

    private static bool IsCurrent(Lesson lesson) => lesson is { ReplacedBy: null, Reason: not "rejected", Subscribed: not true };

    private static string GetKey(string text) => PlaybookRules.ComputeBulletId("", "", text);
}
