using System.Collections;
using System.Data.Common;
using Google.Protobuf;
using Hyperspace.Actors.Circles.Journal;
using Hyperspace.Actors.Tools.Journal;
using Hyperspace.Actors.Upgrade.Wire;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Upgrade;

/// <summary>Reads and converts the default journal of commit 0b5bf91a, in SQLite or PostgreSQL. The payments journal needs no change.</summary>
/// <param name="connection">An open connection on which the journal's tables need no schema name.</param>
internal sealed class OldJournal(DbConnection connection)
{
    private static readonly Dictionary<string, MessageParser> EntriesWithAudiences = new()
    {
        ["tool-added:1"] = ToolEntry.Parser,
        ["mcp-server-added:1"] = McpServerEntry.Parser,
        ["capability-described:1"] = DescribedEntry.Parser,
        ["model-added:1"] = SoldModelEntry.Parser,
        ["tool-registry:1"] = RegistrySnapshot.Parser,
        ["default-set:1"] = FolderAudience.Parser,
    };

    /// <summary>Returns the envelopes of all playbooks. An envelope that is not marked as shared is private, whatever its audience.</summary>
    public IEnumerable<OldPlaybookEvent> ReadPlaybooks()
    {
        const string Latest = "(SELECT coalesce(max(sequence_number), 0) FROM snapshot WHERE persistence_id = t.persistence_id)";
        var events = Run($"SELECT message FROM journal t WHERE manifest = 'envelope-kept:1' AND NOT deleted AND sequence_number > {Latest}");
        return Run($"SELECT t.snapshot FROM snapshot t WHERE manifest = 'task-type:1' AND sequence_number = {Latest}")
            .Select(row => OldPlaybookSnapshot.Parser.ParseFrom((byte[])row[0]))
            .SelectMany(s => s.Envelopes.Concat(s.SharedEnvelopes).Select((e, i) => new OldPlaybookEvent { Envelope = e, IsShared = i >= s.Envelopes.Count }))
            .Concat(events.Select(row => OldPlaybookEvent.Parser.ParseFrom((byte[])row[0])));
    }

    /// <summary>Deletes the events of learning, reputation and circles, and makes offers and project folders private. A repetition changes nothing.</summary>
    public void Convert()
    {
        foreach (var (table, column) in ((string, string)[])[("journal", "message"), ("snapshot", "snapshot")])
        {
            Run(
                $"""
                DELETE FROM {table} WHERE persistence_id LIKE 'learning-%' OR persistence_id = 'reputation'
                OR (persistence_id = 'circles' AND manifest NOT IN ('default-set:1', 'relation-set:1'))
                """
            );
            var rows = Run($"SELECT persistence_id, sequence_number, manifest, t.{column} FROM {table} t WHERE persistence_id IN ('tool-registry', 'circles')");
            foreach (var row in rows.Where(row => row[2] is string manifest && EntriesWithAudiences.ContainsKey(manifest)))
            {
                var entry = EntriesWithAudiences[(string)row[2]].ParseFrom((byte[])row[3]);
                MakePrivate(entry);
                Run($"UPDATE {table} SET {column} = @p0 WHERE persistence_id = @p1 AND sequence_number = @p2", entry.ToByteArray(), row[0], row[1]);
            }
        }
    }

    /// <summary>Executes SQL with parameters named @p0, @p1, … and returns its rows.</summary>
    public List<object[]> Run(string sql, params object[] values)
    {
        using var command = connection.CreateCommand();
        (command.CommandText, command.CommandTimeout) = (sql, 600);
        foreach (var (i, value) in values.Index())
        {
            var parameter = command.CreateParameter();
            (parameter.ParameterName, parameter.Value) = ($"@p{i}", value);
            command.Parameters.Add(parameter);
        }

        using var reader = command.ExecuteReader();
        var rows = new List<object[]>();
        while (reader.Read())
        {
            rows.Add([.. Enumerable.Range(0, reader.FieldCount).Select(reader.GetValue)]);
        }

        return rows;
    }

    // A circle's offer keeps the circle as its owner, so that the projects of a new circle cannot call it.
    private static void MakePrivate(IMessage entry)
    {
        foreach (var field in entry.Descriptor.Fields.InFieldNumberOrder())
        {
            switch (field.Accessor.GetValue(entry))
            {
                case string audience when field.Name == "audience":
                    field.Accessor.SetValue(entry, Audience.PrivateTo(entry is FolderAudience ? "" : Audience.FromWire(audience)?.Owner ?? "").Value);
                    break;
                case IMessage inner:
                    MakePrivate(inner);
                    break;
                case IList list:
                    list.OfType<IMessage>().ToList().ForEach(MakePrivate);
                    break;
            }
        }
    }
}
