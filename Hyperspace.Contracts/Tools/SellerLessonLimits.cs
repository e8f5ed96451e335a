namespace Hyperspace.Contracts.Tools;

/// <summary>Limits of the lessons that travel with a tool.</summary>
public static class SellerLessonLimits
{
    /// <summary>The maximum number of characters in a lesson.</summary>
    public const int MaxLength = 240;

    /// <summary>The maximum number of approved lessons of one tool.</summary>
    public const int MaxApproved = 4;

    /// <summary>The maximum number of characters that a buyer reads of all lessons of one tool.</summary>
    public const int MaxTotalLength = MaxApproved * (MaxLength + 1);

    /// <summary>The number of pending and rejected lessons of one tool after which no more are proposed.</summary>
    public const int MaxUnapproved = 16;

    /// <summary>The number of different buyers that must have repaired the same mistake before a lesson is proposed.</summary>
    public const int MinBuyers = 3;

    /// <summary>The number of a tool's latest calls from which lessons are drawn.</summary>
    public const int MaxCalls = 500;
}
