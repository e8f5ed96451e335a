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

    /// <summary>The number of pending lessons of one tool after which no more are proposed until the seller decides one.</summary>
    public const int MaxPending = 16;

    /// <summary>The number of a tool's latest rejections that are remembered. An older one can be proposed again.</summary>
    public const int MaxRejected = 32;

    /// <summary>The number of different buyers that must have repaired the same mistake before a lesson is proposed.</summary>
    public const int MinBuyers = 3;

    /// <summary>The number of a tool's latest calls from which lessons are drawn.</summary>
    public const int MaxCalls = 500;
}
