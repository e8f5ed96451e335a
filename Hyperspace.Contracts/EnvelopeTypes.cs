namespace Hyperspace.Contracts;

/// <summary>The type identifiers of signed envelopes.</summary>
public static class EnvelopeTypes
{
    /// <summary>The type name of a signed message (envelope) that contains a <c>CapabilityRecord</c>.</summary>
    public const string Capabilities = "hyperspace.capabilities";

    /// <summary>The envelope type for a <c>CapabilityDigest</c> payload.</summary>
    public const string CapabilityDigest = "hyperspace.capability-digest";

    /// <summary>The envelope type for a <c>CapabilityTerms</c> payload.</summary>
    public const string CapabilityTerms = "hyperspace.capability-terms";

    /// <summary>The envelope type for a <c>Trajectory</c> payload.</summary>
    public const string Trajectory = "hyperspace.trajectory";

    /// <summary>The envelope type for a <c>RunVerdict</c> payload.</summary>
    public const string RunVerdict = "hyperspace.run-verdict";

    /// <summary>The type name of a signed message (envelope) that contains an <c>OutcomeCounts</c> record.</summary>
    public const string Outcomes = "hyperspace.outcomes";

    /// <summary>The type name of a signed message (envelope) that contains a <c>UsageCounts</c> record.</summary>
    public const string Usage = "hyperspace.usage";

    /// <summary>The whole text of a large run, in data of commit 06e0617d. It moves to the run store when that data is opened.</summary>
    public const string RunBody = "hyperspace.run-body";

    /// <summary>The envelope type for a <c>LessonVote</c> payload.</summary>
    public const string LessonVote = "hyperspace.lesson-vote";

    /// <summary>The envelope type for a <c>SealedFeedback</c> payload.</summary>
    public const string Feedback = "hyperspace.feedback";

    /// <summary>The envelope type for a <c>RunErasure</c> payload.</summary>
    public const string Erasure = "hyperspace.erasure";

    /// <summary>The envelope type for a <c>LessonChecks</c> payload.</summary>
    public const string LessonChecks = "hyperspace.lesson-checks";

    /// <summary>The envelope type for a <c>HoldoutCounts</c> payload.</summary>
    public const string Holdout = "hyperspace.holdout";

    /// <summary>The envelope type for a <c>PlaybookControl</c> payload.</summary>
    public const string PlaybookControl = "hyperspace.playbook-control";

    /// <summary>The envelope type for a <c>PlaybookDecisions</c> payload.</summary>
    public const string PlaybookDecisions = "hyperspace.playbook-decisions";

    /// <summary>The envelope type for an <c>Exposures</c> payload.</summary>
    public const string Exposures = "hyperspace.exposures";

    /// <summary>The envelope type of <c>peer.echo</c>. The payload is a random ID of the running process and a nonce, of 16 bytes each.</summary>
    public const string Instance = "hyperspace.instance";

    /// <summary>The envelope type for a <c>SubscriptionList</c> payload.</summary>
    public const string Subscriptions = "hyperspace.subscriptions";

    /// <summary>The envelope type for a <c>ReflectionUsage</c> payload.</summary>
    public const string ReflectionUsage = "hyperspace.reflection-usage";

    /// <summary>The envelope type for a <c>RepositoryEntries</c> payload.</summary>
    public const string Repositories = "hyperspace.repositories";

    /// <summary>The envelope type for a <c>MatrixDelta</c> payload.</summary>
    public const string MatrixDelta = "hyperspace.matrix-delta";

    /// <summary>The envelope type for a <c>Rating</c> payload.</summary>
    public const string Rating = "hyperspace.rating";

    /// <summary>The envelope type for a <c>ServiceReceipt</c> payload.</summary>
    public const string ServiceReceipt = "hyperspace.service-receipt";

    /// <summary>The envelope type for a <c>CallRefund</c> payload.</summary>
    public const string Refund = "hyperspace.refund";

    /// <summary>The envelope type for a <c>Settlement</c> payload.</summary>
    public const string Settlement = "hyperspace.settlement";

    /// <summary>The envelope type for a <c>MemoryItem</c> payload.</summary>
    public const string Memory = "hyperspace.memory";

    /// <summary>The envelope type for a <c>MemoryForget</c> payload.</summary>
    public const string MemoryForget = "hyperspace.memory-forget";

    /// <summary>The envelope type for a <c>MemoryReplace</c> payload.</summary>
    public const string MemoryReplace = "hyperspace.memory-replace";

    /// <summary>The envelope type for a <c>MemoryVectors</c> payload.</summary>
    public const string MemoryVectors = "hyperspace.memory-vectors";

    /// <summary>The positions of removed notes in their author's list. Always private.</summary>
    public const string MemoryCursors = "hyperspace.memory-cursors";

    /// <summary>The envelope type for a <c>MemoryRing</c> payload.</summary>
    public const string MemoryRing = "hyperspace.memory-ring";

    /// <summary>The envelope type for a <c>MemoryTerms</c> payload.</summary>
    public const string MemoryTerms = "hyperspace.memory-terms";

    /// <summary>The envelope type for a <c>CircleEntry</c> payload.</summary>
    public const string CircleEntry = "hyperspace.circle-entry";

    /// <summary>The envelope type for a <c>MemberProfile</c> payload.</summary>
    public const string MemberProfile = "hyperspace.member-profile";

    /// <summary>The envelope type for a <c>LessonRecord</c> payload.</summary>
    public const string Lesson = "hyperspace.lesson";

    /// <summary>The envelope type for a <c>SkillManifest</c> payload.</summary>
    public const string Skill = "hyperspace.skill";

    /// <summary>The type of an envelope whose payload is a part of a skill's file.</summary>
    public const string SkillFile = "hyperspace.skill-file";

    /// <summary>The envelope type for a <c>SkillInstallation</c> payload. Always private.</summary>
    public const string SkillInstallation = "hyperspace.skill-installation";

    /// <summary>The envelope type for a <c>RecordList</c> payload.</summary>
    public const string RecordList = "hyperspace.record-list";

    /// <summary>The envelope type for a <c>Ruling</c> payload.</summary>
    public const string Ruling = "hyperspace.ruling";

    /// <summary>The type of an envelope without a payload, which deletes the author's earlier record in its slot.</summary>
    public const string Tombstone = "hyperspace.tombstone";

    /// <summary>The envelope type for a <c>TaskOffer</c> payload.</summary>
    public const string TaskOffer = "hyperspace.task-offer";
}
