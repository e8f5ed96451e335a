namespace Hyperspace.Libp2p.Relay;

/// <summary>The limits that a relay applies to a circuit.</summary>
/// <param name="Duration">The maximum duration, in whole seconds, or zero for no limit.</param>
/// <param name="Bytes">The maximum number of bytes in each direction, or 0 for no limit.</param>
/// <param name="IsControlOnly">Whether the relay asks for no application data, so that its last bytes are left for hole punching and refunds.</param>
public readonly record struct RelayLimit(TimeSpan Duration, ulong Bytes, bool IsControlOnly = false)
{
    /// <summary>Whether the circuit has a limit. Only protocols that opt in can run over a limited connection.</summary>
    public bool IsLimited => Duration > TimeSpan.Zero || Bytes > 0;

    /// <summary>The relay's remaining budget for the circuit, or null if the relay states none.</summary>
    internal RelayAllowance? Allowance { get; init; }

    internal static RelayLimit FromWire(Wire.Limit? limit, Wire.Allowance? allowance = null)
    {
        limit ??= new();
        return new(TimeSpan.FromSeconds(limit.Duration), limit.Data, limit.ControlOnly) { Allowance = RelayAllowance.FromWire(allowance) };
    }

    /// <summary>Returns the protobuf form, or null if there are no limits.</summary>
    internal Wire.Limit? ToWire()
    {
        var limit = new Wire.Limit { Duration = (uint)Math.Min(uint.MaxValue, Math.Ceiling(Duration.TotalSeconds)), Data = Bytes };
        if (IsControlOnly)
        {
            limit.ControlOnly = true;
        }

        return IsLimited ? limit : null;
    }
}
