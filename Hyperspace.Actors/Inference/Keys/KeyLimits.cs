namespace Hyperspace.Actors.Inference.Keys;

/// <summary>The limits of inference keys.</summary>
internal static class KeyLimits
{
    /// <summary>The maximum number of keys. Authentication compares a secret with every key. Revoked keys are deleted and do not count.</summary>
    public const int MaxKeys = 100;

    /// <summary>The maximum length of a key's name.</summary>
    public const int MaxNameLength = 64;

    /// <summary>The maximum number of paid requests that one key can have in flight. Each holds a reservation in memory.</summary>
    public const int MaxReservations = 1024;
}
