namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>
/// Groups playbook lessons that have nearly the same text (ACE, arXiv:2510.04618). Each group is represented by the lesson that started it. A lesson joins the
/// first group with a closely matching representative, or else starts a new group. Lessons are processed in a fixed order, so every peer forms the same groups.
/// Grouping does not modify any stored record, so a group can split again when its representative is removed.
/// </summary>
internal static class NearDuplicates
{
    /// <summary>
    /// The maximum number of playbook lessons that are checked for near-duplicates. The lessons with the most ratings are checked, and the rest are left
    /// ungrouped.
    /// </summary>
    public const int MaxCompared = 512;

    /// <summary>Returns the groups of two or more lessons that have nearly the same text. The first lesson provides a group's id and text.</summary>
    /// <param name="drafts">The bullets to group, which must be distinct.</param>
    /// <remarks>
    /// Only lessons that trusted authors have rated are compared. This prevents an untrusted author from replacing the text of an established lesson. A
    /// correction is never grouped, because it may differ from the old lesson in a single word. Neither are the lessons of different scopes.
    /// </remarks>
    public static IEnumerable<List<BulletDraft>> Group(IEnumerable<BulletDraft> drafts)
    {
        var comparable = drafts
            .Where(draft => draft is { HasEvidence: true, IsDerived: false, IsAccepted: true, Replaces.Count: 0 })
            .Select(draft => (Draft: draft, Evidence: draft.GetWeightedEvidence()))
            .Where(entry => entry.Evidence.IsProven || entry.Evidence.Neutral > 0)
            .OrderByDescending(entry => entry.Evidence.Helpful + entry.Evidence.Harmful)
            .ThenBy(entry => entry.Draft.Id, StringComparer.Ordinal)
            .Take(MaxCompared)
            .Select(entry => entry.Draft)
            .ToHashSet();
        var groups = new Dictionary<string, List<(BulletTextFeatures Text, List<BulletDraft> Members)>>(StringComparer.Ordinal);
        foreach (var draft in comparable.OrderBy(draft => draft.Id, StringComparer.Ordinal))
        {
            var text = draft.Features;
            var bucket = string.Join('\n', [draft.Section, text.Key, .. draft.Origins.Select(origin => origin.Audience.Owner).Distinct().Order()]);
            var candidates = groups.TryGetValue(bucket, out var known) ? known : groups[bucket] = [];
            var members = candidates.Find(group => group.Text.IsNearDuplicateOf(text)).Members;
            if (members is null)
            {
                candidates.Add((text, [draft]));
            }
            else
            {
                members.Add(draft);
            }
        }

        return groups.Values.SelectMany(bucket => bucket).Select(group => group.Members).Where(members => members.Count > 1);
    }
}
