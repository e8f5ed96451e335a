using System.Collections.Concurrent;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Builtin;

/// <summary>Caches one document index for each folder that the document tools serve.</summary>
/// <param name="allowedFolders">The folders that this peer's agents may read, or null if they may read none.</param>
/// <param name="beginWork">Reports indexing progress.</param>
internal sealed class DocumentIndexCache(ToolFolders? allowedFolders = null, BeginWork? beginWork = null) : IDisposable
{
    private readonly ConcurrentDictionary<string, Lazy<DocumentIndex>> _indexes = new(StringComparer.Ordinal);

    /// <summary>
    /// Returns the document index for the folder in a tool's "folder" setting. If the setting is missing, uses the first folder that this peer's agents may
    /// read.
    /// </summary>
    /// <exception cref="InvalidDataException">No folder is allowed, or the folder does not exist.</exception>
    public DocumentIndex GetIndex(JsonElement configuration)
    {
        var folder = configuration.GetStringOrNull("folder") is { } named
            ? Path.GetFullPath(named)
            : allowedFolders?.First ?? throw new InvalidDataException(ToolFolders.NoAccessMessage);
        if (!Directory.Exists(folder))
        {
            throw new InvalidDataException("The tool's folder does not exist on the peer that runs the tool.");
        }

        return _indexes.GetOrAdd(folder, f => new Lazy<DocumentIndex>(() => new DocumentIndex(f, beginWork))).Value;
    }

    /// <summary>Starts indexing a configuration's folder in the background, so that the first caller does not have to wait.</summary>
    public void StartIndexing(JsonElement configuration)
    {
        if (configuration.GetStringOrNull("folder") is { } folder && Directory.Exists(folder))
        {
            GetIndex(configuration).StartIndexing();
        }
    }

    /// <summary>Validates that the configuration specifies an existing folder. Returns a refusal, or null if it does.</summary>
    public static Refusal? Validate(JsonElement configuration)
    {
        if (configuration.GetStringOrNull("folder") is not { Length: > 0 } folder)
        {
            return new Refusal(
                ErrorCodes.InvalidParams,
                "The tool's configuration requires a \"folder\" property with the path of the folder that contains the documents."
            );
        }

        if (Directory.Exists(folder))
        {
            return null;
        }

        return new Refusal(ErrorCodes.InvalidParams, $"The folder '{folder}' does not exist. Create it or specify another folder.");
    }

    public void Dispose()
    {
        foreach (var key in _indexes.Keys)
        {
            if (_indexes.TryRemove(key, out var index) && index.IsValueCreated)
            {
                index.Value.Dispose();
            }
        }
    }
}
