namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>Limits of the lessons that a reader receives without asking for them.</summary>
public static class DeliveryLimits
{
    /// <summary>The token budget for the lessons about one prompt or failure.</summary>
    public const int MatchTokens = 600;

    /// <summary>The token budget for a project's opening lessons.</summary>
    public const int OpeningTokens = 400;

    /// <summary>The token budget for a run's lessons from feedback. Of a larger playbook, a run receives those that fit its task.</summary>
    public const int ConventionTokens = 2000;

    /// <summary>The token budget for a run's lessons, beside those from feedback.</summary>
    public const int AdviceTokens = 1500;

    /// <summary>The number of lessons that are matched to one message, if not all fit into the instructions.</summary>
    public const int MatchesPerMessage = 6;

    /// <summary>The maximum number of lessons that one action triggers.</summary>
    public const int MaxTriggeredLessons = 32;
}
