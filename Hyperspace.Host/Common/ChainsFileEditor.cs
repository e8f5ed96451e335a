using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;

namespace Hyperspace.Host.Common;

/// <summary>Changes a chains file. Members that are not changed keep their values, including <c>env:</c> references. Comments are lost.</summary>
internal sealed class ChainsFileEditor
{
    private static readonly JsonSerializerOptions Indented = new(JsonText.Plain) { WriteIndented = true };

    private readonly string _dataDirectory;
    private readonly string? _original;
    private readonly JsonNode _root;
    private readonly JsonArray _entries;

    /// <summary>Reads a chains file, which need not exist.</summary>
    /// <exception cref="CommandException">The file cannot be read or is invalid.</exception>
    public ChainsFileEditor(string path, string dataDirectory)
    {
        Path = path;
        _dataDirectory = dataDirectory;
        if (File.Exists(path))
        {
            ChainsFile.Read(path, dataDirectory);
            _original = UserFile.ReadText(path, UserFileLimits.MaxJsonBytes);
        }

        _root = ParseOriginal();
        _entries = _root["chains"]!.AsArray();
    }

    /// <summary>The path of the file.</summary>
    public string Path { get; }

    /// <summary>Whether the settings differ from the file that was read.</summary>
    public bool HasChanges => !JsonNode.DeepEquals(_root, ParseOriginal());

    /// <summary>Returns a chain's entry for editing, or null if the file does not list the chain.</summary>
    public JsonObject? Find(ulong chainId) =>
        _entries.Cast<JsonObject>().FirstOrDefault(entry => ((ulong?)entry["chainId"] ?? KnownChains.Find((string)entry["chain"]!)?.ChainId) == chainId);

    /// <summary>Returns a built-in chain's entry for editing. Appends the entry if the file does not list the chain.</summary>
    public JsonObject GetOrAdd(KnownChain chain)
    {
        if (Find(chain.ChainId) is not { } entry)
        {
            _entries.Add(entry = new JsonObject { ["chain"] = chain.Name });
        }

        return entry;
    }

    /// <summary>Validates the edited settings and returns them.</summary>
    /// <exception cref="CommandException">The settings are invalid.</exception>
    public IReadOnlyList<ChainOptions> Validate()
    {
        var chains = ChainsFile.Parse(_root.ToJsonString(), Path);
        ChainMode.Validate(chains, _dataDirectory);
        return chains;
    }

    /// <summary>Validates the settings and replaces the file atomically. Only the owner can read the file, because URLs may contain API keys.</summary>
    /// <exception cref="CommandException">The settings are invalid, or the file cannot be written.</exception>
    public void Save()
    {
        Validate();
        Write(_root.ToJsonString(Indented) + "\n");
    }

    /// <summary>Restores the file that was read.</summary>
    /// <exception cref="CommandException">The file cannot be written.</exception>
    public void Revert() => Write(_original);

    private JsonNode ParseOriginal() => ChainsFile.ParseJson(_original ?? """{"chains": []}""", Path)!;

    private void Write(string? text)
    {
        try
        {
            if (text is null)
            {
                File.Delete(Path);
                PrivateFiles.SyncEntry(Path);
            }
            else
            {
                PrivateFiles.Write(Path, Encoding.UTF8.GetBytes(text));
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CommandException($"Cannot write {Path}: {e.Message}");
        }
    }
}
