namespace Hyperspace.Actors.Learning.Hooks;

/// <summary>The moments at which a hook delivers a lesson.</summary>
public static class DeliveryOccasions
{
    /// <summary>The start of a session.</summary>
    public const string Opening = "opening";

    /// <summary>A prompt that matches the lesson.</summary>
    public const string Prompt = "prompt";

    /// <summary>An action that matches the lesson's trigger.</summary>
    public const string Action = "action";

    /// <summary>A failed call.</summary>
    public const string Failure = "failure";
}
