namespace Hyperspace.Contracts;

/// <summary>The reply of an idle entity that retention wants to delete.</summary>
/// <param name="IsExpired">Whether the entity has stopped accepting commands, so that its events can be deleted.</param>
public sealed record ExpiryDecision(bool IsExpired);
