namespace Hyperspace.Contracts.Tools;

/// <summary>The seller's decision about a lesson. The numbers are persisted.</summary>
public enum SellerLessonStatus
{
    /// <summary>The lesson awaits the seller's approval.</summary>
    Pending = 0,

    /// <summary>The lesson is part of the tool's description.</summary>
    Approved = 1,

    /// <summary>The lesson is not offered, and no other lesson about its subject is proposed.</summary>
    Rejected = 2,
}

/// <summary>A lesson about calling one of this peer's tools.</summary>
/// <param name="Tool">The tool's name.</param>
/// <param name="Text">The lesson, on one line.</param>
/// <param name="Subject">The argument or the hash of the error that the lesson is about. Empty if the seller wrote the lesson.</param>
/// <param name="Buyers">The number of buyers that had to retry when the lesson was proposed, or 0 if the seller wrote it.</param>
public sealed record SellerLesson(string Tool, string Text, string Subject = "", int Buyers = 0)
{
    /// <summary>The lesson's ID, as 8 hex digits. The registry sets it.</summary>
    public string Id { get; init; } = "";

    /// <summary>The seller's decision.</summary>
    public SellerLessonStatus Status { get; init; }

    /// <summary>A hash of the input schema for which the lesson was approved. After the schema changes, the lesson is pending again.</summary>
    public string SchemaHash { get; init; } = "";
}

/// <summary>Commands for the lessons of this peer's tools. Each replies with <see cref="SellerLessons"/> or a <see cref="Refusal"/>.</summary>
public static class SellerLessonCommands
{
    /// <summary>Lists the lessons of one registered tool, or of all for null.</summary>
    public sealed record List(string? Tool);

    /// <summary>Persists a lesson that the seller wrote. It needs no approval.</summary>
    public sealed record Add(string Tool, string Text);

    /// <summary>Persists a derived lesson as pending, unless it is known or the seller rejected a lesson about its subject.</summary>
    public sealed record Propose(SellerLesson Lesson);

    /// <summary>Approves or rejects a lesson.</summary>
    public sealed record Review(string Id, bool IsApproved);
}

/// <summary>The listed lessons, or all lessons of the tool that a command changed. An added lesson comes last.</summary>
public sealed record SellerLessons(IReadOnlyList<SellerLesson> Lessons);

/// <summary>An event that reports that the call history has a buyer's successful call of a tool after that buyer's failed one.</summary>
public sealed record CallRepaired(string Tool);
