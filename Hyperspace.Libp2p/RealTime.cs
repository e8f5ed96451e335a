namespace Hyperspace.Libp2p;

/// <summary>
/// The system clock, for code that runs outside a peer or waits for something outside it: a terminal, a database, a disk or another program. All other code
/// uses the peer's <see cref="TimeProvider"/>, which tests can replace. <c>ArchitectureTests</c> lists the folders that may use this type.
/// </summary>
public static class RealTime
{
#pragma warning disable RS0030
    /// <summary>The system clock.</summary>
    public static TimeProvider Clock => TimeProvider.System;

    /// <summary>Blocks the calling thread.</summary>
    public static void Sleep(TimeSpan duration) => Thread.Sleep(duration);
#pragma warning restore RS0030
}
