namespace Hyperspace.Contracts;

/// <summary>An idle entity's reply to the retention job's request to delete it.</summary>
/// <param name="IsExpired">Whether the entity has stopped accepting commands, so that its events can be deleted.</param>
public sealed record ExpiryDecision(bool IsExpired);
