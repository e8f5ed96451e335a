using System.Collections.Frozen;
using System.Text.RegularExpressions;
using Google.Protobuf;
using Hyperion;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Runtime.Cluster.Transport;

/// <summary>
/// The allowlist of types that may be sent between the processes of a peer. The list contains the records, enums, value types and protobuf messages of
/// Hyperspace.Contracts, and every <see cref="IInternalMessage"/>. It also contains the few framework types that those types use.
/// </summary>
internal static partial class KnownTypes
{
    // The framework types that the records' members use.
    private static readonly Type[] FrameworkTypes =
    [
        typeof(object),
        typeof(string),
        typeof(byte),
        typeof(bool),
        typeof(int),
        typeof(long),
        typeof(uint),
        typeof(ulong),
        typeof(double),
        typeof(DateOnly),
        typeof(DateTimeOffset),
        typeof(TimeSpan),
        typeof(Dictionary<string, string>),
        typeof(Dictionary<string, ReputationCommands.Judged>),
        typeof(System.Collections.DictionaryEntry),
        typeof(WireMessage),
    ];

    /// <summary>The records, enums and value types of Hyperspace.Contracts, which actors use as messages.</summary>
    /// <remarks>Model records are excluded. They stay in the leader process, and some hold a backend's key.</remarks>
    public static IReadOnlyList<Type> Records { get; } =
    [.. typeof(Refusal).Assembly.GetTypes().Where(type => IsRecord(type) && type.Namespace != "Hyperspace.Contracts.Inference")];

    /// <summary>The types in <see cref="Records"/> and all implementations of <see cref="IInternalMessage"/>.</summary>
    public static FrozenSet<Type> All => LazyTypes.Records;

    /// <summary>The parsers for the protobuf messages of Hyperspace.Contracts, keyed by full message name.</summary>
    public static FrozenDictionary<string, MessageParser> Messages => Parsers.ByName;

    /// <summary>The Hyperion type filter that allows the known types, their arrays and their nullable forms.</summary>
    public static ITypeFilter Filter { get; } = new NameFilter();

    private static IEnumerable<Type> MessageTypes =>
        typeof(Envelope).Assembly.GetTypes().Where(type => type is { IsClass: true, IsAbstract: false } && type.IsAssignableTo(typeof(IMessage)));

    /// <summary>Returns whether lists with the given element type may be serialized.</summary>
    public static bool IsAllowedElement(Type type) => Array.IndexOf(FrameworkTypes, type) >= 0 || All.Contains(type) || type.IsAssignableTo(typeof(IMessage));

    private static bool IsRecord(Type type) =>
        type is { IsVisible: true, IsAbstract: false, ContainsGenericParameters: false }
        && type.Namespace?.StartsWith("Hyperspace.Contracts", StringComparison.Ordinal) == true
        && (type.Namespace != typeof(Envelope).Namespace || type == typeof(TextOrigin));

    /// <summary>
    /// Holds the list of types that may be sent between processes. The list is built when the first message is serialized, so a single-process peer never has
    /// to build it.
    /// </summary>
    private static class LazyTypes
    {
        public static readonly FrozenSet<Type> Records =
        [
            .. KnownTypes.Records,
            .. typeof(IInternalMessage).Assembly.GetTypes().Where(type => !type.IsAbstract && type.IsAssignableTo(typeof(IInternalMessage))),
        ];
    }

    /// <summary>
    /// Holds the protobuf parsers, which are loaded when the first message arrives from another process. Loading them eagerly would take a tenth of a peer's
    /// startup time.
    /// </summary>
    private static class Parsers
    {
        public static readonly FrozenDictionary<string, MessageParser> ByName = MessageTypes
            .Select(type => ((IMessage)Activator.CreateInstance(type)!).Descriptor)
            .ToFrozenDictionary(descriptor => descriptor.FullName, descriptor => descriptor.Parser);
    }

    /// <summary>Matches type names in both forms that Hyperion uses: assembly-qualified when writing and shortened when reading.</summary>
    private sealed partial class NameFilter : ITypeFilter
    {
        private readonly Lazy<FrozenSet<string>> _names = new(() =>
            FrameworkTypes
                .Concat(All)
                .SelectMany(type => type.IsValueType ? new[] { type, typeof(Nullable<>).MakeGenericType(type) } : [type])
                .SelectMany(type => new[] { type, type.MakeArrayType() })
                .Concat(MessageTypes.Select(type => type.MakeArrayType()))
                .Select(type => Shorten(type.AssemblyQualifiedName!))
                .ToFrozenSet(StringComparer.Ordinal)
        );

        public bool IsAllowed(string typeName) => _names.Value.Contains(Shorten(typeName));

        private static string Shorten(string name) => Versions().Replace(name, "").Replace(",%core%", "", StringComparison.Ordinal);

        [GeneratedRegex(@", Version=[\d.]+|, Culture=[^,\]\s]+|, PublicKeyToken=(null|[\da-fA-F]+)", RegexOptions.CultureInvariant)]
        private static partial Regex Versions();
    }
}

/// <summary>
/// A wrapper that lets Hyperion serialize a protobuf message that is nested in a record. The wrapper holds the message's type name and bytes.
/// </summary>
internal sealed record WireMessage(string Name, byte[] Bytes)
{
    public static WireMessage From(IMessage message) => new(Resolve(message.Descriptor.FullName).Name, message.ToByteArray());

    public IMessage ToMessage() => Resolve(Name).Parser.ParseFrom(Bytes);

    private static (string Name, MessageParser Parser) Resolve(string name)
    {
        if (!KnownTypes.Messages.TryGetValue(name, out var parser))
        {
            throw new InvalidDataException($"Unknown protobuf message type '{name}'.");
        }

        return (name, parser);
    }
}
