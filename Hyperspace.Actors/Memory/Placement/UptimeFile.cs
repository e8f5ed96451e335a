using System.Collections.Immutable;
using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Memory.Placement.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>
/// A file in the data directory that stores the observed uptime of the peers that host replicas. Without this file, each restart would discard those
/// observations, and uptime would have to be measured from scratch.
/// </summary>
/// <param name="dataDirectory">The data directory.</param>
internal sealed class UptimeFile(string dataDirectory)
{
    /// <summary>The name of the uptime file.</summary>
    public const string FileName = "memory-holders";

    /// <summary>The full path of the uptime file.</summary>
    public string Path { get; } = System.IO.Path.Combine(dataDirectory, FileName);

    /// <summary>Loads the uptimes. Returns empty uptimes if the file does not exist.</summary>
    /// <exception cref="InvalidDataException">The file is corrupt.</exception>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public Uptimes Load()
    {
        if (!File.Exists(Path))
        {
            return Uptimes.Empty;
        }

        try
        {
            return Deserialize(File.ReadAllBytes(Path));
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or FormatException or ArgumentException)
        {
            throw new InvalidDataException(
                $"{Path} is corrupt. This file records the uptime of the peers that host replicas of notes. "
                    + $"Without the file, each of those peers must be observed for one day before it qualifies to host replicas again.",
                e
            );
        }
    }

    /// <summary>Replaces the file with the given uptimes.</summary>
    /// <exception cref="IOException">The file cannot be written.</exception>
    public void Save(Uptimes uptimes) => PrivateFiles.Write(Path, Serialize(uptimes));

    /// <summary>Serializes uptimes to the file format.</summary>
    public static byte[] Serialize(Uptimes uptimes) =>
        new ObservedUptimes
        {
            UntilMs = uptimes.Until?.ToUnixTimeMilliseconds() ?? 0,
            Peers =
            {
                uptimes
                    .Peers.OrderBy(peer => peer.Key)
                    .Select(peer => new ObservedUptime
                    {
                        Peer = ByteString.CopyFrom(peer.Key.Bytes.Span),
                        WatchedS = (uint)peer.Value.Observed.TotalSeconds,
                        PresentS = (uint)peer.Value.Online.TotalSeconds,
                    }),
            },
        }.ToByteArray();

    /// <summary>Parses uptimes from the file format.</summary>
    public static Uptimes Deserialize(ReadOnlySpan<byte> content)
    {
        var read = ObservedUptimes.Parser.ParseFrom(content);
        return new Uptimes(
            read.Peers.ToImmutableDictionary(
                peer => PeerId.FromBytes(peer.Peer.Span),
                peer => new Uptime(TimeSpan.FromSeconds(peer.WatchedS), TimeSpan.FromSeconds(peer.PresentS))
            ),
            read.UntilMs == 0 ? null : DateTimeOffset.FromUnixTimeMilliseconds(read.UntilMs)
        );
    }
}
