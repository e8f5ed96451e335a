using System.Globalization;
using System.Net;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Retention;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Money;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Host.Common.Configuration;

/// <summary>Parses, formats and orders the values of settings.</summary>
internal static class SettingTypes
{
    public const long Megabyte = 1_000_000;
    public const string Off = "off";
    private const string Unlimited = "unlimited";
    private const int MaxStripeIdLength = 512;
    private const int MaxClusterNameLength = 64;

    public static SettingType<string> Text { get; } = new(v => v.Text);

    public static SettingType<string> FilePath { get; } = Text with { ResolvePaths = v => Path.GetFullPath(v.Text) };

    public static SettingType<string[]> Folders { get; } =
        new(v => Array.Find(v.Items, folder => !Directory.Exists(folder)) is { } missing ? throw v.Error($"folder '{missing}' does not exist.") : v.Items)
        {
            IsList = true,
            ResolvePaths = v => string.Join(',', v.Items.Select(folder => Path.TrimEndingDirectorySeparator(Path.GetFullPath(folder)))),
        };

    /// <summary>A flag that permits something.</summary>
    public static SettingType<bool> AllowFlag { get; } = Choice(("false", false), ("true", true)) with { IsFlag = true };

    /// <summary>A flag that forbids something.</summary>
    public static SettingType<bool> DenyFlag { get; } = AllowFlag.RankedBy(isSet => isSet ? 0 : 1);

    public static SettingType<NetworkMode> NetworkModes { get; } = Choice(NetworkMode.Off, NetworkMode.Circles, NetworkMode.Public);

    /// <summary>An amount of USDC, parsed to micro-units.</summary>
    public static SettingType<ulong> Usdc { get; } =
        new SettingType<ulong>(
            v => Amount.TryParse(v.Text, Currency.Usdc, out var amount, out var error) ? amount.MicroUnits : throw v.Error(error),
            micro => (micro / 1_000_000m).ToString(CultureInfo.InvariantCulture)
        ).RankedBy(micro => micro);

    /// <summary>A size with a unit, parsed to bytes.</summary>
    public static SettingType<long> Size { get; } =
        new SettingType<long>(
            v => Is(v, Unlimited) ? long.MaxValue : ByteSize.Parse(v.Text) ?? throw v.Invalid("size", "a size such as 50MB or 2GB, or unlimited"),
            bytes => bytes == long.MaxValue ? Unlimited : string.Create(CultureInfo.InvariantCulture, $"{(decimal)bytes / Megabyte}MB")
        ).RankedBy(bytes => bytes);

    public static SettingType<TimeSpan> Duration { get; } = new SettingType<TimeSpan>(ParseDuration, FormatDuration).RankedBy(duration => duration.Ticks);

    public static SettingType<TimeSpan> Days { get; } =
        new SettingType<TimeSpan>(ParseDays, period => period == TimeSpan.MaxValue ? Unlimited : FormatDuration(period)).RankedBy(period => period.Ticks);

    public static SettingType<long> Port { get; } = Number(0, IPEndPoint.MaxPort) with { Rank = null };

    public static SettingType<IReadOnlyList<Multiaddr>> Addresses { get; } =
        new(
            v =>
                [
                    .. v.Items.Select(item =>
                        Multiaddr.TryParse(item, out var address)
                            ? address
                            : throw v.Error($"invalid multiaddr '{item}'. Specify an address such as /ip4/127.0.0.1/tcp/7421.")
                    ),
                ],
            addresses => string.Join(',', addresses)
        )
        {
            IsList = true,
        };

    public static SettingType<IReadOnlyList<Multiaddr>> PeerAddresses { get; } =
        Addresses with
        {
            Parse = v =>
                Addresses.Parse(v).FirstOrDefault(address => address.PeerId is null) is { } incomplete
                    ? throw v.Error($"'{incomplete}' has no peer ID. Append /p2p/PEER_ID to the address.")
                    : Addresses.Parse(v),
        };

    public static SettingType<ClusterEndpoint?> HostAndPort { get; } =
        new(v =>
        {
            if (v.Text is "" or Off)
            {
                return null;
            }

            var colon = v.Text.LastIndexOf(':');
            return
                colon > 0
                && Uri.CheckHostName(v.Text[..colon]) is UriHostNameType.Dns or UriHostNameType.IPv4
                && ushort.TryParse(v.Text.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var port)
                ? new ClusterEndpoint(v.Text[..colon], port)
                : throw v.Invalid("address", "HOST:PORT, such as 10.0.0.7:7423");
        });

    public static SettingType<IPEndPoint?> IpAndPort { get; } =
        new(v =>
            v.Text switch
            {
                "" or Off => null,
                var text when IPEndPoint.TryParse(text, out var endpoint) && text.Contains(':', StringComparison.Ordinal) => endpoint,
                _ => throw v.Invalid("address", "IP:PORT, such as 127.0.0.1:7422"),
            }
        );

    public static SettingType<DatabaseUrl?> PostgresUrl { get; } =
        new(v =>
        {
            if (v.Text.Length == 0)
            {
                return null;
            }

            return DatabaseUrl.TryParse(v.Text, out var url, out var error) ? url : throw v.Error(error);
        });

    public static SettingType<string> ClusterName { get; } =
        new(v =>
            v.Text.Length <= MaxClusterNameLength && v.Text.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.')
                ? v.Text
                : throw v.Error($"invalid cluster name. Use at most {MaxClusterNameLength} letters, digits, dots, hyphens and underscores.")
        );

    public static SettingType<Uri?> SecureOrigin { get; } =
        Url("https://HOST, or http://127.0.0.1:PORT for this machine, because the secret key is sent to this URL", url =>
            url is { PathAndQuery: "/", UserInfo: "", Fragment: "" } && (url.Scheme == Uri.UriSchemeHttps || PublicAddresses.IsLoopback(url.Host))
        );

    public static SettingType<IChatModel?> ChatModel { get; } =
        new(v =>
            v.Text.Length == 0 ? null : ModelEndpointOption.ParseModel(v.Text, ReadKey(ModelEndpointOption.KeyVariable), out var error) ?? throw v.Error(error)
        );

    public static SettingType<IEmbeddingModel?> EmbeddingModel { get; } =
        new(v =>
        {
            if (v.Text.Length == 0 || Is(v, "builtin"))
            {
                return OnnxModel.Default;
            }

            return Is(v, "none") ? null : EmbedderOption.Parse(v.Text, ReadKey(ModelEndpointOption.KeyVariable), out var error) ?? throw v.Error(error);
        })
        {
            ResolvePaths = v => ModelEndpointOption.SplitPair(v.Text) is ("onnx", [_, ..] folder) ? $"onnx={Path.GetFullPath(folder)}" : v.Text,
        };

    public static SettingType<MatrixOptions> SearchFallback { get; } =
        new SettingType<MatrixOptions>(
            v => MatrixOption.Parse(v.Text, ReadKey(MatrixOption.KeyVariable), out var error) ?? throw v.Error(error),
            matrix => matrix.Mode == MatrixSource.Api ? $"api={matrix.ApiUrl}" : matrix.Mode.ToString().ToLowerInvariant()
        ).RankedBy(matrix => (int)matrix.Mode);

    /// <summary>Returns a type with named values, listed from the strictest to the loosest.</summary>
    public static SettingType<T> Choice<T>(params (string Name, T Value)[] choices)
    {
        string[] names = [.. choices.Select(choice => choice.Name)];
        int IndexOf(SettingValue v) =>
            Array.FindIndex(names, name => Is(v, name)) is >= 0 and var index
                ? index
                : throw v.Invalid("value", $"{string.Join(", ", names[..^1])} or {names[^1]}");
        return new(v => choices[IndexOf(v)].Value, value => choices.First(choice => Equals(choice.Value, value)).Name)
        {
            Choices = names,
            Rank = v => IndexOf(v),
        };
    }

    /// <summary>Returns a type with the members of an enumeration, listed from the strictest to the loosest.</summary>
    public static SettingType<T> Choice<T>(params T[] values)
        where T : struct, Enum => Choice(values.Select(value => (value.ToString().ToLowerInvariant(), value)).ToArray());

    /// <summary>Returns a type for the integers in a range. Lower numbers are stricter.</summary>
    public static SettingType<long> Number(long min, long max = int.MaxValue) =>
        new SettingType<long>(
            v =>
                long.TryParse(v.Text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number >= min && number <= max
                    ? number
                    : throw v.Invalid("value", $"an integer from {min} to {max}"),
            number => number.ToString(CultureInfo.InvariantCulture)
        ).RankedBy(number => number);

    /// <summary>Returns a type that also accepts the empty string, as null. <paramref name="emptyRank"/> is the rank of the behavior without a value.</summary>
    public static SettingType<T?> Optional<T>(SettingType<T> type, decimal emptyRank = 0)
        where T : struct =>
        new(v => v.Text.Length == 0 ? null : type.Parse(v), value => value is { } set ? type.Format!(set) : "")
        {
            IsFlag = type.IsFlag,
            Rank = type.Rank is { } rank ? v => v.Text.Length == 0 ? emptyRank : rank(v) : null,
        };

    /// <summary>Returns a type for an optional HTTP or HTTPS URL. Errors omit the URL, which can contain a password.</summary>
    public static SettingType<Uri?> Url(string expected, Func<Uri, bool> isValid) =>
        new(
            v =>
                v.Text switch
                {
                    "" => null,
                    var text when Uri.TryCreate(text, UriKind.Absolute, out var url) && url.Scheme is "http" or "https" && isValid(url) => url,
                    _ => throw v.Error($"invalid URL. Specify {expected}."),
                },
            url => url?.OriginalString ?? ""
        );

    /// <summary>Returns a type for an optional Stripe key or ID. Errors omit the value.</summary>
    public static SettingType<string> StripeId(string expected, params string[] prefixes) =>
        new(v =>
            v.Text.Length == 0
            || (
                v.Text.Length <= MaxStripeIdLength
                && v.Text.All(c => char.IsAsciiLetterOrDigit(c) || c == '_')
                && prefixes.Any(prefix => v.Text.Length > prefix.Length && v.Text.StartsWith(prefix, StringComparison.Ordinal))
            )
                ? v.Text
                : throw v.Error($"invalid value. Specify {expected}.")
        );

    /// <summary>Returns whether a value is a keyword, in any case.</summary>
    public static bool Is(SettingValue value, string keyword) => value.Text.Equals(keyword, StringComparison.OrdinalIgnoreCase);

    private static string? ReadKey(string variable) => Terminal.GetVariable(variable) is { Length: > 0 } key ? key : null;

    private static string FormatDuration(TimeSpan duration)
    {
        if (duration.Seconds != 0)
        {
            return $"{(long)duration.TotalSeconds}s";
        }

        if (duration.Minutes != 0)
        {
            return $"{(long)duration.TotalMinutes}m";
        }

        if (duration.Hours != 0)
        {
            return $"{(long)duration.TotalHours}h";
        }

        return $"{duration.Days}d";
    }

    private static TimeSpan ParseDuration(SettingValue value)
    {
        var count = value.Text is [.. var digits, _] && ushort.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : 0;
        var duration = value.Text switch
        {
            [.., 's'] => TimeSpan.FromSeconds(count),
            [.., 'm'] => TimeSpan.FromMinutes(count),
            [.., 'h'] => TimeSpan.FromHours(count),
            [.., 'd'] => TimeSpan.FromDays(count),
            _ => TimeSpan.Zero,
        };
        return duration.TotalDays is > 0 and <= 30 ? duration : throw value.Invalid("duration", "1s to 30d, such as 90s, 10m, 12h or 7d");
    }

    private static TimeSpan ParseDays(SettingValue value)
    {
        if (Is(value, Unlimited))
        {
            return TimeSpan.MaxValue;
        }

        if (
            int.TryParse(value.Text is [.. var number, 'd'] ? number : value.Text, NumberStyles.None, CultureInfo.InvariantCulture, out var days)
            && days >= RetentionLimits.MinPeriod.Days
            && days <= RetentionLimits.MaxPeriod.Days
        )
        {
            return TimeSpan.FromDays(days);
        }

        throw value.Invalid("period", $"{RetentionLimits.MinPeriod.Days}d to {RetentionLimits.MaxPeriod.Days}d, or unlimited");
    }
}
