using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Common;

/// <summary>The temporary folder in which a worker's program finds the files of one task, and leaves the files of its result.</summary>
internal sealed class TaskFolder(string dataDirectory) : IDisposable
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly Dictionary<string, string> _inputs = [];

    public string Folder { get; } = Directory.CreateTempSubdirectory("hyperspace-task-").FullName;

    /// <summary>Saves a task's files, and returns the task as JSON in which each reference has a <c>path</c>.</summary>
    public async Task<string> DownloadAsync(AssignedTask task, CancellationToken cancellationToken)
    {
        var answered = FileRef
            .FindAll(JsonSerializer.Serialize(task.Answers, ApiJson.Options))
            .Select(file => JsonSerializer.SerializeToElement(file.ToJson()));
        foreach (var file in (task.Files ?? []).Concat(answered).Select(StoredFile.From).DistinctBy(file => file.Hash))
        {
            var path = Path.Combine(Folder, $"input-{_inputs.Count + 1}{ResultFiles.GetExtension(file.MimeType)}");
            await TransferAsync(
                async api =>
                {
                    await using var target = File.Create(path);
                    await api.DownloadAsync(file, target, cancellationToken);
                },
                cancellationToken
            );
            _inputs[file.Hash] = path;
        }

        // A false reference must not keep a path that its sender chose.
        var json = JsonSerializer.SerializeToNode(task, ApiJson.Options)!;
        FindReferences(json).ToList().ForEach(file => file["path"] = _inputs.GetValueOrDefault($"{file[FileRef.Key]}"));
        return json.ToJsonString(ApiJson.Options);
    }

    /// <summary>Replaces each <c>{"$file": PATH}</c> in an output with the uploaded file. Returns an error for the caller, or null.</summary>
    public async Task<string?> UploadAsync(JsonNode output, CancellationToken cancellationToken)
    {
        foreach (var reference in FindReferences(output).ToList())
        {
            reference.Remove("path");
            var named = $"{reference[FileRef.Key]}";
            if (_inputs.ContainsKey(named))
            {
                continue;
            }

            // A program can repeat its input, so the output must not reach beyond the folder.
            if (new FileInfo(Path.Combine(Folder, named)) is not { Exists: true, LinkTarget: null } file || file.DirectoryName != Folder)
            {
                return "The program's output names a file that is not directly in the folder HYPERSPACE_FILES.";
            }

            try
            {
                StoredFile stored = null!;
                await TransferAsync(async api => stored = await api.UploadAsync(file.FullName, mimeType: null, cancellationToken), cancellationToken);
                reference[FileRef.Key] = stored.Hash;
                reference["size"] = stored.Size;
                reference["mimeType"] ??= stored.MimeType;
                reference["name"] ??= stored.Name;
            }
            catch (CommandException e) when (e.Code == Contracts.ErrorCodes.TooLarge)
            {
                return Contracts.ErrorText.Format(e.Code, "The program's files exceed the limit of the worker's peer. Request less data.");
            }
        }

        return null;
    }

    public void Dispose()
    {
        if (Directory.Exists(Folder))
        {
            Directory.Delete(Folder, recursive: true);
        }
    }

    // A task's file waits for a restarting peer or a full disk, as its text does.
    private async Task TransferAsync(Func<ApiClient, Task> transfer, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                using var api = ApiClient.ForDataDirectory(dataDirectory);
                await transfer(api);
                return;
            }
            catch (CommandException e)
                when (e.Code is Contracts.ErrorCodes.JournalFailed or Contracts.ErrorCodes.RateLimited || TaskWorker.IsPeerUnavailable(e))
            {
                await Task.Delay(RetryDelay, RealTime.Clock, cancellationToken);
            }
        }
    }

    private static IEnumerable<JsonObject> FindReferences(JsonNode? node) =>
        node switch
        {
            JsonObject members => members.SelectMany(member => FindReferences(member.Value)).Concat(members.ContainsKey(FileRef.Key) ? [members] : []),
            JsonArray items => items.SelectMany(FindReferences),
            _ => [],
        };
}
