using Akka.Actor;
using Akka.Hosting;
using Akka.Serialization;
using Google.Protobuf;

namespace Hyperspace.Actors.Runtime.Persistence.Journal;

/// <summary>
/// Maps a component's event and snapshot records to protobuf messages. Each record type has a versioned serializer manifest, such as <c>session-begun:1</c>. A
/// manifest never changes its meaning: a changed record gets the next version, and the old version stays readable. This type does not need an ActorSystem.
/// </summary>
internal sealed class JournalFormat(RecordMapper? mapper = null)
{
    private readonly RecordMapper _mapper = mapper ?? new();
    private readonly Dictionary<Type, (string Manifest, Func<object, byte[]> Write)> _writers = [];
    private readonly Dictionary<string, Func<byte[], object>> _readers = [];

    /// <summary>The record types that this format can write.</summary>
    public IReadOnlyCollection<Type> Types => _writers.Keys;

    /// <summary>The manifests that this format can read.</summary>
    public IReadOnlyCollection<string> Manifests => _readers.Keys;

    /// <summary>Stores <typeparamref name="TRecord"/> in the fields of the same names (see <see cref="RecordMapper"/>).</summary>
    public JournalFormat Map<TRecord, TMessage>(string manifest)
        where TRecord : class
        where TMessage : class, IMessage<TMessage>, new() =>
        Map<TRecord, TMessage>(manifest, record => _mapper.Write(record, new TMessage()), _mapper.Read<TRecord>);

    /// <summary>Adds a two-way mapping between <typeparamref name="TRecord"/> and <typeparamref name="TMessage"/> under <paramref name="manifest"/>.</summary>
    public JournalFormat Map<TRecord, TMessage>(string manifest, Func<TRecord, TMessage> toMessage, Func<TMessage, TRecord> toRecord)
        where TRecord : class
        where TMessage : class, IMessage<TMessage>, new()
    {
        var parser = new MessageParser<TMessage>(() => new TMessage());
        _writers.Add(typeof(TRecord), (manifest, record => toMessage((TRecord)record).ToByteArray()));
        _readers.Add(manifest, bytes => toRecord(parser.ParseFrom(bytes)));
        return this;
    }

    /// <summary>Returns the manifest of a record.</summary>
    /// <exception cref="ArgumentException">The record's type is not mapped.</exception>
    public string GetManifest(object record) => GetWriter(record).Manifest;

    /// <summary>Serializes a record to protobuf bytes.</summary>
    /// <exception cref="ArgumentException">The record's type is not mapped.</exception>
    public byte[] ToBytes(object record) => GetWriter(record).Write(record);

    /// <summary>Deserializes a record from its manifest and bytes.</summary>
    /// <exception cref="ArgumentException">The manifest is unknown because a newer version wrote the record.</exception>
    /// <exception cref="InvalidProtocolBufferException">The bytes are corrupt.</exception>
    public object FromBytes(string manifest, byte[] bytes)
    {
        if (!_readers.TryGetValue(manifest, out var read))
        {
            throw new ArgumentException(
                $"The journal contains a record of type '{manifest}', which this version cannot read. "
                    + $"Run the version that wrote the journal, or a later one.",
                nameof(manifest)
            );
        }

        return read(bytes);
    }

    private (string Manifest, Func<object, byte[]> Write) GetWriter(object record)
    {
        if (!_writers.TryGetValue(record.GetType(), out var writer))
        {
            throw new ArgumentException(
                $"{record.GetType()} is not mapped in this journal format. Add a mapping to the JournalFormat of the component that persists it.",
                nameof(record)
            );
        }

        return writer;
    }
}

/// <summary>Adapts a <see cref="JournalFormat"/> to Akka's serializer interface.</summary>
internal sealed class JournalSerializer(ExtendedActorSystem system, int identifier, JournalFormat format) : SerializerWithStringManifest(system)
{
    public override int Identifier => identifier;

    public override string Manifest(object o) => format.GetManifest(o);

    public override byte[] ToBinary(object obj) => format.ToBytes(obj);

    public override object FromBinary(byte[] bytes, string manifest) => format.FromBytes(manifest, bytes);
}

/// <summary>Extension methods that register journal formats.</summary>
internal static class JournalFormatExtensions
{
    /// <summary>Registers <paramref name="format"/> as the serializer for its event and snapshot records.</summary>
    /// <param name="builder">The actor system's configuration builder.</param>
    /// <param name="name">The name of the serializer, for example <c>hyperspace-state</c>.</param>
    /// <param name="identifier">The serializer's id from <see cref="SerializerIds"/>.</param>
    /// <param name="format">The component's journal format.</param>
    public static AkkaConfigurationBuilder WithJournalFormat(this AkkaConfigurationBuilder builder, string name, int identifier, JournalFormat format) =>
        builder.WithCustomSerializer(name, format.Types, system => new JournalSerializer(system, identifier, format));
}
