using System.Data.Common;
using Akka.Serialization;

namespace Hyperspace.Actors.Runtime.Persistence.Journal;

/// <summary>A serialized event or snapshot as stored in a database: the bytes, the manifest and the serializer id.</summary>
internal readonly record struct JournalPayload(byte[] Bytes, string Manifest, int SerializerId)
{
    public static JournalPayload Serialize(Serialization serialization, object value)
    {
        var serializer = serialization.FindSerializerFor(value);
        return new JournalPayload(serializer.ToBinary(value), Serialization.ManifestFor(serializer, value), serializer.Identifier);
    }

    /// <summary>Deserializes a payload from three consecutive columns of a row: bytes, manifest and serializer id.</summary>
    public static object Read(Serialization serialization, DbDataReader row, int column) =>
        serialization.Deserialize(row.GetFieldValue<byte[]>(column), row.GetInt32(column + 2), row.IsDBNull(column + 1) ? "" : row.GetString(column + 1));
}
