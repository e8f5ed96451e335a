using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Options;

/// <summary>
/// The <c>config.json</c> file, which holds a peer's saved settings. A key is a setting's name, or the name of its variable if the value came from the
/// environment. A damaged or lost file is an error, because the defaults can be looser than its contents.
/// </summary>
internal sealed class ConfigurationFile
{
    /// <summary>The name of the file in the data directory.</summary>
    public const string Name = HostFiles.Configuration;

    // These settings no longer exist. They are ignored, so that a peer that saved them still starts.
    private static readonly string[] RemovedSettings =
    [
        "reflector",
        "model-checks",
        "relay-reservations",
        "relay-reservations-per-ip",
        "relay-circuits",
        "relay-bytes",
        "relay-seconds",
    ];

    private const int MaxLength = 1_000_000;
    private const int MaxLockAttempts = 500;
    private static readonly TimeSpan LockRetryInterval = TimeSpan.FromMilliseconds(20);
    private static readonly JsonDocumentOptions LenientJson = new()
    {
        CommentHandling = JsonCommentHandling.Skip,
        AllowTrailingCommas = true,
        AllowDuplicateProperties = false,
    };

    private readonly string _directory;
    private readonly bool _hasKeys;
    private readonly JsoncEditor _editor;

    private ConfigurationFile(string directory)
    {
        // A concurrent writer creates the file before the keys and the lock's content. Read in the opposite order.
        _directory = directory;
        _hasKeys = IdentityStore.Exists(directory);
        var wasWritten = _hasKeys && new FileInfo(GetPath(HostFiles.ConfigurationLock)) is { Exists: true, Length: > 0 };
        var text = ReadText(Name);
        if (text is null && wasWritten)
        {
            throw CommandException.Usage($"{FilePath} is missing. Restore it from a backup, or create it with the content {{}} to use the defaults.");
        }

        Validate(text ?? "{}");
        _editor = new JsoncEditor(FilePath, text ?? "");
    }

    /// <summary>The path of the file, which might not exist.</summary>
    public string FilePath => GetPath(Name);

    /// <summary>Reads the saved settings of a data directory.</summary>
    /// <exception cref="CommandException">The file cannot be read or is invalid.</exception>
    public static ConfigurationFile Read(string dataDirectory)
    {
        DataVersionCheck.ThrowIfUnusable(dataDirectory);
        return new(dataDirectory);
    }

    /// <summary>
    /// Changes the file atomically, under a lock, and keeps its comments. Also saves a new directory's network mode, so call this method before creating keys.
    /// </summary>
    /// <param name="dataDirectory">The data directory.</param>
    /// <param name="change">Edits the current settings. It can run twice. If it changes nothing, the file may be read-only.</param>
    /// <exception cref="CommandException">The file is invalid, or the change cannot be written.</exception>
    public static void Update(string dataDirectory, Action<ConfigurationFile>? change = null)
    {
        DataVersionCheck.ThrowIfUnusable(dataDirectory);
        var file = new ConfigurationFile(dataDirectory);
        var before = file._editor.Text;
        change?.Invoke(file);
        var isChanged = file._editor.Text != before;
        if (!isChanged && !file.NeedsNetworkMode)
        {
            return;
        }

        try
        {
            PrivateFiles.CreateDirectory(dataDirectory);
            using var writeLock = Lock(file.GetPath(HostFiles.ConfigurationLock));
            file = new ConfigurationFile(dataDirectory);
            change?.Invoke(file);
            if (file.NeedsNetworkMode)
            {
                file.Set(PeerSettings.Network, PeerSettings.Network.Default);
            }

            var target = File.Exists(file.FilePath) ? File.ResolveLinkTarget(file.FilePath, returnFinalTarget: true)?.FullName : null;
            var content = file._editor.IsEmpty ? "{}\n" : file._editor.Text;
            PrivateFiles.Write(target ?? file.FilePath, Encoding.UTF8.GetBytes(content));

            // A lock file with content marks the settings as written, so that their loss is detected.
            writeLock.SetLength(1);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            var problem = $"Cannot save the settings in {file.FilePath}: {e.Message.TrimEnd('.')}. Make the file writable, or add";
            if (isChanged || !File.Exists(file.FilePath))
            {
                throw new CommandException($"{problem} the settings to it yourself.");
            }

            // Nothing is loosened: a directory without a network mode stays off.
            Terminal.Error.WriteLine($"Warning: {problem} the network mode to it.");
        }
    }

    /// <summary>Returns the saved value, or null if there is none.</summary>
    public SettingValue? Find(Setting setting)
    {
        var key = IsExplicit(setting) ? setting.Name : setting.Variable;
        return _editor.Get(key) is { } value ? setting.CreateValue(Format(value, key), $"{FilePath}: {key}") : null;
    }

    /// <summary>Returns the saved value or the default. The owner of a directory with keys but no network mode has never agreed to join the network.</summary>
    public SettingValue Get(Setting setting)
    {
        if (Find(setting) is { } saved)
        {
            return saved;
        }

        var staysOff = setting == PeerSettings.Network && _hasKeys;
        return staysOff ? setting.DefaultValue with { Text = SettingTypes.Off } : setting.DefaultValue;
    }

    /// <summary>Returns whether the user saved a value with an option, with <c>config set</c> or by editing the file.</summary>
    public bool IsExplicit(Setting setting) => _editor.Get(setting.Name) is not null;

    /// <summary>Sets a value, or removes it if <paramref name="text"/> is null. Only <see cref="Update"/> writes the change.</summary>
    public void Set(Setting setting, string? text, bool isExplicit = true)
    {
        var key = isExplicit || IsExplicit(setting) ? setting.Name : setting.Variable;
        if (text is null)
        {
            _editor.Remove(setting.Name);
        }
        else if (_editor.Get(key) is null || Find(setting)!.Text != text)
        {
            _editor.Set([key], text);
        }

        if (key == setting.Name)
        {
            _editor.Remove(setting.Variable);
        }
    }

    private bool NeedsNetworkMode => !_hasKeys && Find(PeerSettings.Network) is null;

    private void Validate(string text)
    {
        var values =
            Parse(text, Name) as JsonObject ?? throw CommandException.Usage($"{FilePath}: expected a JSON object, such as {{\"profile\": \"light\"}}.");
        var names = values
            .Select(value => value.Key)
            .Except(PeerSettings.All.Select(setting => setting.Variable).Concat(RemovedSettings).Concat(RemovedSettings.Select(Setting.ToVariable)));
        if (NameSuggestions.Validate(names, [.. PeerSettings.All.Select(setting => setting.Name)], "setting") is { } unknown)
        {
            throw CommandException.Usage($"{FilePath}: {unknown}");
        }

        foreach (var (key, value) in values)
        {
            // Throws if the value has an unsupported type.
            _ = Format(value, key);
        }
    }

    private static FileStream Lock(string path)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                return new FileStream(path, FileMode.OpenOrCreate, FileAccess.Write, FileShare.None);
            }
            catch (IOException e) when (DataDirectoryLock.IsHeldByAnother(e) && attempt < MaxLockAttempts)
            {
                RealTime.Sleep(LockRetryInterval);
            }
        }
    }

    private string GetPath(string name) => Path.Combine(_directory, name);

    private string? ReadText(string name)
    {
        try
        {
            return Path.Exists(GetPath(name)) ? UserFile.ReadText(GetPath(name), MaxLength) : null;
        }
        catch (CommandException) when (!Path.Exists(GetPath(name)))
        {
            return null;
        }
    }

    private JsonNode? Parse(string text, string name)
    {
        try
        {
            return StrictJson.ParseNode(text, LenientJson);
        }
        catch (JsonException e)
        {
            var detail = e.LineNumber is { } line ? $"line {line + 1}" : e.Message;
            throw CommandException.Usage($"{GetPath(name)} is not valid JSON ({detail}). Correct it, or restore it from a backup.");
        }
    }

    private string Format(JsonNode? value, string key) =>
        value switch
        {
            JsonArray list => string.Join(',', list.Select(item => Format(item, key))),
            JsonValue when value.ToString() is var text && !text.Contains('\0', StringComparison.Ordinal) => text,
            _ => throw CommandException.Usage($"{FilePath}: {key} must be a string, a number, true, false or an array of strings."),
        };
}
