using System.Data.Common;
using Akka.Serialization;

namespace Hyperspace.Actors.Persistence.Journal;

/// <summary>An event or snapshot as it lies in a database: its bytes, and what reads them.</summary>
internal readonly record struct JournalPayload(byte[] Bytes, string Manifest, int SerializerId)
{
    public static JournalPayload Of(Serialization serialization, object value)
    {
        var serializer = serialization.FindSerializerFor(value);
        return new JournalPayload(serializer.ToBinary(value), Serialization.ManifestFor(serializer, value), serializer.Identifier);
    }

    /// <summary>Reads three columns of a row, in the order of this record.</summary>
    public static object Read(Serialization serialization, DbDataReader row, int column) =>
        serialization.Deserialize(row.GetFieldValue<byte[]>(column), row.GetInt32(column + 2), row.IsDBNull(column + 1) ? "" : row.GetString(column + 1));
}
