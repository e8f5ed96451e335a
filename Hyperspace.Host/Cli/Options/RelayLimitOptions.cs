using System.CommandLine;
using System.Globalization;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p.Relay;

namespace Hyperspace.Host.Cli.Options;

/// <summary>The <c>start</c> options that limit other peers' use of this peer as a relay.</summary>
internal sealed class RelayLimitOptions
{
    private const long BytesPerMegabyte = 1_000_000;
    private static readonly RelayServiceOptions Default = new();

    public Option<string?> Budget { get; } =
        CreateOption(
            "--relay-budget",
            "The megabytes per day that a publicly reachable peer relays for strangers, or 'off' to relay only for circle members "
                + $"(default: {RelayServiceLimits.DailyBudget / BytesPerMegabyte}). [env: HYPERSPACE_RELAY_BUDGET]"
        );

    public Option<string?> Reservations { get; } =
        CreateOption(
            "--relay-reservations",
            $"When relaying, the maximum number of peers that can hold a reservation at the same time (default: {Default.MaxReservations}). "
                + $"[env: HYPERSPACE_RELAY_RESERVATIONS]"
        );

    public Option<string?> ReservationsPerIp { get; } =
        CreateOption(
            "--relay-reservations-per-ip",
            $"When relaying, the maximum number of reservations per IP address (default: {Default.MaxReservationsPerIp}). "
                + $"[env: HYPERSPACE_RELAY_RESERVATIONS_PER_IP]"
        );

    public Option<string?> Circuits { get; } =
        CreateOption(
            "--relay-circuits",
            $"When relaying, the maximum number of concurrent circuits from one peer, and to one peer (default: "
                + $"{Default.MaxCircuitsPerPeer}). [env: HYPERSPACE_RELAY_CIRCUITS]"
        );

    public Option<string?> Bytes { get; } =
        CreateOption(
            "--relay-bytes",
            $"When relaying, the maximum number of bytes per limited circuit in each direction, or 0 for no limit (default: "
                + $"{Default.CircuitLimit.Bytes}). [env: HYPERSPACE_RELAY_BYTES]"
        );

    public Option<string?> Seconds { get; } =
        CreateOption(
            "--relay-seconds",
            $"When relaying, the maximum duration of a limited circuit in seconds, or 0 for no limit (default: "
                + $"{Default.CircuitLimit.Duration.TotalSeconds}). [env: HYPERSPACE_RELAY_SECONDS]"
        );

    public RelayServiceOptions Read(ParseResult parsed) =>
        Default with
        {
            MembersOnly = IsOff(Settings.Resolve(parsed, Budget, "RELAY_BUDGET", "").Text),
            MaxReservations = ReadInteger(parsed, Reservations, "RELAY_RESERVATIONS", Default.MaxReservations, 1),
            MaxReservationsPerIp = ReadInteger(parsed, ReservationsPerIp, "RELAY_RESERVATIONS_PER_IP", Default.MaxReservationsPerIp, 1),
            MaxCircuitsPerPeer = ReadInteger(parsed, Circuits, "RELAY_CIRCUITS", Default.MaxCircuitsPerPeer, 1),
            CircuitLimit = new RelayLimit(
                TimeSpan.FromSeconds(ReadInteger(parsed, Seconds, "RELAY_SECONDS", (int)Default.CircuitLimit.Duration.TotalSeconds, 0)),
                (ulong)ReadInteger(parsed, Bytes, "RELAY_BYTES", (int)Default.CircuitLimit.Bytes, 0)
            ),
        };

    /// <summary>Returns the daily budget in bytes, or null if none was specified.</summary>
    public long? ReadBudget(ParseResult parsed)
    {
        var (text, source) = Settings.Resolve(parsed, Budget, "RELAY_BUDGET", "");
        return text.Length == 0 || IsOff(text) ? null
            : int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var megabytes) ? megabytes * BytesPerMegabyte
            : throw CommandException.Usage($"{source}: invalid value '{text}'. Specify off, or megabytes per day from 0 to {int.MaxValue}.");
    }

    private static bool IsOff(string text) => text.Equals("off", StringComparison.OrdinalIgnoreCase);

    private static Option<string?> CreateOption(string name, string description) => new(name) { Description = description };

    private static int ReadInteger(ParseResult parsed, Option<string?> option, string variable, int defaultValue, int min)
    {
        var (text, source) = Settings.Resolve(parsed, option, variable, defaultValue.ToString(CultureInfo.InvariantCulture));
        return int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number >= min
            ? number
            : throw CommandException.Usage($"{source}: invalid value '{text}'. Specify an integer from {min} to {int.MaxValue}.");
    }
}
