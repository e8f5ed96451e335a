using System.Globalization;
using System.Net;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Retention;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Money;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Host.Common.Configuration;

/// <summary>Parses, formats and orders the values of settings.</summary>
internal static class SettingTypes
{
    public const long Megabyte = 1_000_000;
    public const string Off = "off";
    public const string Auto = "auto";
    private const string Unlimited = "unlimited";
    private const int MaxStripeIdLength = 512;
    private const int MaxClusterNameLength = 64;
    private const int MaxContactLength = 200;
    private const int MaxDurationDays = 30;

    public static SettingType<string> Text { get; } = new(v => v.Text);

    public static SettingType<string> FilePath { get; } = Text with { ResolvePaths = v => Path.GetFullPath(v.Text) };

    public static SettingType<string[]> Folders { get; } =
        new(ParseFolders)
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

    /// <summary>An amount of USDC, or null for a limit that follows another setting. Only amounts below its usual value count as stricter.</summary>
    public static SettingType<ulong?> UsdcOrAuto(ulong usualMicro) =>
        new SettingType<ulong?>(v => v.Text == Auto ? null : Usdc.Parse(v), micro => micro is { } set ? Usdc.Format!(set) : Auto).RankedBy(micro =>
            micro ?? usualMicro
        );

    /// <summary>A size with a unit, parsed to bytes.</summary>
    public static SettingType<long> Size { get; } = new SettingType<long>(ParseSize, FormatSize).RankedBy(bytes => bytes);

    /// <summary>A duration of up to 30 days.</summary>
    /// <param name="defaultUnit">The unit of a bare number, for a setting whose saved values may have none.</param>
    public static SettingType<TimeSpan> Duration(string? defaultUnit = null) =>
        new SettingType<TimeSpan>(v => ParseDuration(v, TimeSpan.FromSeconds(1), TimeSpan.FromDays(MaxDurationDays), defaultUnit), Durations.Format).RankedBy(
            duration => duration.Ticks
        );

    /// <summary>A retention period, or "unlimited". A bare number counts days.</summary>
    public static SettingType<TimeSpan> RetentionPeriod { get; } =
        new SettingType<TimeSpan>(
            v => Is(v, Unlimited) ? TimeSpan.MaxValue : ParseDuration(v, RetentionLimits.MinPeriod, RetentionLimits.MaxPeriod, "d"),
            period => period == TimeSpan.MaxValue ? Unlimited : Durations.Format(period)
        ).RankedBy(period => period.Ticks);

    public static SettingType<long> Port { get; } = Number(0, IPEndPoint.MaxPort) with { Rank = null };

    public static SettingType<IReadOnlyList<Multiaddr>> Addresses { get; } = new(ParseAddresses, addresses => string.Join(',', addresses)) { IsList = true };

    public static SettingType<IReadOnlyList<Multiaddr>> PeerAddresses { get; } = Addresses with { Parse = ParsePeerAddresses };

    public static SettingType<ClusterEndpoint?> HostAndPort { get; } = new(ParseHostAndPort);

    public static SettingType<IPEndPoint?> IpAndPort { get; } =
        new(v =>
            v.Text switch
            {
                "" or Off => null,
                var text when IPEndPoint.TryParse(text, out var endpoint) && text.Contains(':', StringComparison.Ordinal) => endpoint,
                _ => throw v.Invalid("address", "IP:PORT, such as 127.0.0.1:7422"),
            }
        );

    public static SettingType<DatabaseUrl?> PostgresUrl { get; } = new(ParsePostgresUrl);

    /// <summary>An email address or URL for a User-Agent header.</summary>
    public static SettingType<string?> Contact { get; } = new(ParseContact, contact => contact ?? "");

    public static SettingType<string> ClusterName { get; } = new(ParseClusterName);

    public static SettingType<Uri?> SecureOrigin { get; } =
        Url("https://HOST, or http://127.0.0.1:PORT for this machine, because the secret key is sent to this URL", url =>
            url is { PathAndQuery: "/", UserInfo: "", Fragment: "" } && (url.Scheme == Uri.UriSchemeHttps || PublicAddresses.IsLoopback(url.Host))
        );

    public static SettingType<IChatModel?> ChatModel { get; } = new(ParseChatModel);

    public static SettingType<IEmbeddingModel?> EmbeddingModel { get; } =
        new(ParseEmbeddingModel)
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
        return new(v => choices[IndexOf(v)].Value, value => choices.First(choice => Equals(choice.Value, value)).Name)
        {
            Choices = names,
            Rank = v => IndexOf(v),
        };

        int IndexOf(SettingValue value)
        {
            var index = Array.FindIndex(names, name => Is(value, name));
            if (index < 0)
            {
                throw value.Invalid("value", $"{string.Join(", ", names[..^1])} or {names[^1]}");
            }

            return index;
        }
    }

    /// <summary>Returns a type with the members of an enumeration, listed from the strictest to the loosest.</summary>
    public static SettingType<T> Choice<T>(params T[] values)
        where T : struct, Enum => Choice(values.Select(value => (value.ToString().ToLowerInvariant(), value)).ToArray());

    /// <summary>Returns a type for the integers in a range. Lower numbers are stricter.</summary>
    public static SettingType<long> Number(long min, long max = int.MaxValue) =>
        new SettingType<long>(v => ParseNumber(v, min, max), number => number.ToString(CultureInfo.InvariantCulture)).RankedBy(number => number);

    /// <summary>Returns a type that also accepts the empty string, as null. <paramref name="emptyRank"/> is the rank of the behavior without a value.</summary>
    public static SettingType<T?> Optional<T>(SettingType<T> type, decimal emptyRank = 0)
        where T : struct
    {
        var optional = new SettingType<T?>(Parse, Format) { IsFlag = type.IsFlag };
        if (type.Rank is not { } rank)
        {
            return optional;
        }

        return optional with
        {
            Rank = value => value.Text.Length == 0 ? emptyRank : rank(value),
        };

        T? Parse(SettingValue given) => given.Text.Length == 0 ? null : type.Parse(given);

        string Format(T? parsed) => parsed is null ? "" : type.Format!(parsed.Value);
    }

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
        {
            if (v.Text.Length > 0 && !IsStripeId(v.Text, prefixes))
            {
                throw v.Error($"invalid value. Specify {expected}.");
            }

            return v.Text;
        });

    /// <summary>Returns whether a value is a keyword, in any case.</summary>
    public static bool Is(SettingValue value, string keyword) => value.Text.Equals(keyword, StringComparison.OrdinalIgnoreCase);

    private static string? ReadKey(string variable) => Terminal.GetVariable(variable) is { Length: > 0 } key ? key : null;

    private static bool IsStripeId(string text, string[] prefixes) =>
        text.Length <= MaxStripeIdLength
        && text.All(c => char.IsAsciiLetterOrDigit(c) || c == '_')
        && prefixes.Any(prefix => text.Length > prefix.Length && text.StartsWith(prefix, StringComparison.Ordinal));

    private static string[] ParseFolders(SettingValue value)
    {
        if (Array.Find(value.Items, folder => !Directory.Exists(folder)) is { } missing)
        {
            throw value.Error($"folder '{missing}' does not exist.");
        }

        return value.Items;
    }

    private static long ParseNumber(SettingValue value, long min, long max)
    {
        var isNumber = long.TryParse(value.Text, NumberStyles.None, CultureInfo.InvariantCulture, out var number);
        if (!isNumber || number < min || number > max)
        {
            throw value.Invalid("value", $"an integer from {min} to {max}");
        }

        return number;
    }

    private static long ParseSize(SettingValue value)
    {
        if (Is(value, Unlimited))
        {
            return long.MaxValue;
        }

        return ByteSize.Parse(value.Text) ?? throw value.Invalid("size", "a size such as 50MB or 2GB, or unlimited");
    }

    private static List<Multiaddr> ParseAddresses(SettingValue value)
    {
        var addresses = new List<Multiaddr>();
        foreach (var item in value.Items)
        {
            if (!Multiaddr.TryParse(item, out var address))
            {
                throw value.Error($"invalid multiaddr '{item}'. Specify an address such as /ip4/127.0.0.1/tcp/7421.");
            }

            addresses.Add(address);
        }

        return addresses;
    }

    private static List<Multiaddr> ParsePeerAddresses(SettingValue value)
    {
        var addresses = ParseAddresses(value);
        if (addresses.Find(address => address.PeerId is null) is { } incomplete)
        {
            throw value.Error($"'{incomplete}' has no peer ID. Append /p2p/PEER_ID to the address.");
        }

        return addresses;
    }

    private static ClusterEndpoint? ParseHostAndPort(SettingValue value)
    {
        var text = value.Text;
        if (text is "" or Off)
        {
            return null;
        }

        var colon = text.LastIndexOf(':');
        var host = text[..Math.Max(colon, 0)];
        var hasHost = Uri.CheckHostName(host) is UriHostNameType.Dns or UriHostNameType.IPv4 || (host is ['[', .., ']'] && IPAddress.TryParse(host, out _));
        if (!hasHost || !ushort.TryParse(text.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var port))
        {
            throw value.Invalid("address", "HOST:PORT, such as 10.0.0.7:7423 or [::1]:7423");
        }

        return new ClusterEndpoint(host, port);
    }

    private static DatabaseUrl? ParsePostgresUrl(SettingValue value)
    {
        if (value.Text.Length == 0)
        {
            return null;
        }

        if (!DatabaseUrl.TryParse(value.Text, out var url, out var error))
        {
            throw value.Error(error);
        }

        return url;
    }

    private static string? ParseContact(SettingValue value)
    {
        var text = value.Text;
        if (text.Length == 0)
        {
            return null;
        }

        var fitsHeader = text.Length <= MaxContactLength && text.All(c => c is > ' ' and <= '~' and not ('(' or ')' or '\\'));
        var isContact = Uri.TryCreate(text, UriKind.Absolute, out var url)
            ? url is { Scheme: "http" or "https", UserInfo: "" }
            : System.Net.Mail.MailAddress.TryCreate(text, out _);
        return fitsHeader && isContact
            ? text
            : throw value.Error($"invalid contact. Specify an email address or an http or https URL of at most {MaxContactLength} ASCII characters.");
    }

    private static string ParseClusterName(SettingValue value)
    {
        var hasValidCharacters = value.Text.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.');
        if (!hasValidCharacters || value.Text.Length > MaxClusterNameLength)
        {
            throw value.Error($"invalid cluster name. Use at most {MaxClusterNameLength} letters, digits, dots, hyphens and underscores.");
        }

        return value.Text;
    }

    private static IChatModel? ParseChatModel(SettingValue value)
    {
        if (value.Text.Length == 0)
        {
            return null;
        }

        return ModelEndpointOption.ParseModel(value.Text, out var error) ?? throw value.Error(error);
    }

    private static IEmbeddingModel? ParseEmbeddingModel(SettingValue value)
    {
        if (value.Text.Length == 0 || Is(value, "builtin"))
        {
            return OnnxModel.Default;
        }

        if (Is(value, "none"))
        {
            return null;
        }

        return EmbedderOption.Parse(value.Text, out var error) ?? throw value.Error(error);
    }

    private static string FormatSize(long bytes) =>
        bytes == long.MaxValue ? Unlimited : string.Create(CultureInfo.InvariantCulture, $"{(decimal)bytes / Megabyte}MB");

    private static TimeSpan ParseDuration(SettingValue value, TimeSpan min, TimeSpan max, string? defaultUnit)
    {
        try
        {
            return Durations.Parse(value.Text, min, max, defaultUnit);
        }
        catch (CommandException e)
        {
            throw value.Error(e.Message);
        }
    }
}
