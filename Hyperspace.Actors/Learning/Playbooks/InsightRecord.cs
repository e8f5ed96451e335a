using Hyperspace.Actors.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>
/// One author's counts of how often a playbook lesson was helpful, harmful or neutral. Includes the signed envelope that contains the counts.
/// </summary>
/// <param name="BulletId">The bullet's id.</param>
/// <param name="Author">The author's peer id.</param>
/// <param name="Count">The bullet's section, text, counters and sources. Do not modify this message.</param>
/// <param name="Envelope">The envelope that the author signed.</param>
internal sealed record InsightRecord(string BulletId, string Author, BulletCount Count, SignedEnvelope Envelope) : IBulletRecord
{
    /// <summary>The ids of the runs that the lesson was drawn from. If the author listed no runs, the id of the signed envelope is used instead.</summary>
    public IReadOnlyList<string> Sources => Count.Sources.Count > 0 ? Count.Sources : [Envelope.Id];

    /// <inheritdoc/>
    public string Key => IsMark ? "mark" + GetKey(BulletId, Envelope.Audience) : GetKey(BulletId, Envelope.Audience);

    /// <summary>Whether the record approves, rejects or hides a lesson. Such a record has no text and no counters.</summary>
    public bool IsMark => Count.Mark != BulletMark.None;

    /// <summary>The time at which the author first reported the lesson. Each new rating signs the record again but does not change this time.</summary>
    public HybridTime CreatedAt => Count.CreatedMs > 0 ? new HybridTime(Count.CreatedMs, 0) : Envelope.Time;

    /// <summary>Whether the record is a retraction, which replaces the author's earlier record and removes its text.</summary>
    public bool IsRetraction => !HasText && !IsMark;

    /// <summary>Whether the record is a lesson or a vote.</summary>
    public bool HasText => Count.RetractedId.Length == 0;

    /// <summary>Whether the author wrote the lesson, as opposed to only rating or retracting it.</summary>
    public bool IsProposal => HasText && !Count.IsVote;

    /// <summary>Whether the record was signed by an older version that did not distinguish votes from lessons.</summary>
    public bool IsLegacy { get; init; }

    /// <summary>
    /// Returns the key of a record. An author has separate counters for each audience, so that the counters reveal nothing about other audiences.
    /// </summary>
    public static string GetKey(string bulletId, Audience audience) => bulletId + audience.Value;

    /// <summary>The author's counters.</summary>
    public BulletEvidence Evidence => BulletEvidence.From(Count);

    /// <summary>A comparer that puts the most recently signed records first.</summary>
    public static IComparer<InsightRecord> NewestFirst { get; } =
        Comparer<InsightRecord>.Create(
            (a, b) =>
            {
                var order = b.Envelope.Time.CompareTo(a.Envelope.Time);
                order = order != 0 ? order : string.CompareOrdinal(a.Envelope.Id, b.Envelope.Id);
                return order != 0 ? order : string.CompareOrdinal(a.Key, b.Key);
            }
        );

    /// <summary>
    /// A comparer that puts the records with the highest rating counts first. Counts only grow, so an author's newer record for a playbook lesson sorts before
    /// the older one, regardless of timestamps.
    /// </summary>
    public static IComparer<InsightRecord> MostEvidenceFirst { get; } =
        Comparer<InsightRecord>.Create(
            (a, b) =>
            {
                var order = b.Evidence.Total.CompareTo(a.Evidence.Total);
                order = order != 0 ? order : b.Count.Helpful.CompareTo(a.Count.Helpful);
                order = order != 0 ? order : b.Count.Harmful.CompareTo(a.Count.Harmful);
                order = order != 0 ? order : b.Envelope.Time.CompareTo(a.Envelope.Time);
                order = order != 0 ? order : string.CompareOrdinal(a.Envelope.Id, b.Envelope.Id);
                order = order != 0 ? order : string.CompareOrdinal(a.Key, b.Key);
                return order != 0 ? order : string.CompareOrdinal(a.Count.Text, b.Count.Text);
            }
        );
}
