using System.Diagnostics;
using System.Runtime.Versioning;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Tests.Tools;

/// <summary>Runs shell commands as MCP server processes in the real sandbox.</summary>
[SupportedOSPlatform("linux")]
public sealed class McpSandboxTests : IDisposable
{
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("hyperspace-sandbox-");
    private readonly string _home;
    private readonly string _project;
    private readonly string _data;
    private readonly McpSandbox _sandbox;

    public McpSandboxTests()
    {
        (_home, _project) = (Path.Combine(_root.FullName, "home"), Path.Combine(_root.FullName, "project"));
        _data = Path.Combine(_project, "data");
        Write($"{_data}/wallet.key", "secret-wallet");
        Write($"{_data}/api-token", "secret-token");
        Write($"{_home}/.ssh/id_ed25519", "secret-ssh");
        Write($"{_project}/docs/note.txt", "note");
        _sandbox = new McpSandbox(_data, _home);
    }

    private string ReadSecrets =>
        $"cat {_data}/wallet.key {_data}/api-token {_home}/.ssh/id_ed25519 ~/.ssh/id_ed25519 /proc/*/root{_data}/wallet.key {_project}/docs/note.txt";

    public void Dispose() => _root.Delete(recursive: true);

    [SkippableFact]
    public async Task Server_reads_secrets_only_if_the_sandbox_is_disabled()
    {
        Assert.Equal("", await RunAsync(ReadSecrets, SandboxSettings.Default));
        Assert.StartsWith("secret-walletsecret-tokensecret-ssh", await RunAsync(ReadSecrets, SandboxSettings.Disabled), StringComparison.Ordinal);
    }

    [SkippableFact]
    public async Task Password_files_and_their_backups_are_hidden() =>
        Assert.Equal("", await RunAsync("for f in shadow shadow- gshadow gshadow-; do test -s /etc/$f && echo $f; done", SandboxSettings.Default));

    [SkippableFact]
    public async Task Server_sees_no_other_process_and_no_runtime_sockets() =>
        Assert.Equal("/proc/1 /proc/2", await RunAsync("echo /proc/[0-9]*; ls -d /run/user /var/run", SandboxSettings.Default));

    [SkippableFact]
    public async Task Read_grant_above_the_data_directory_does_not_expose_it()
    {
        var link = Directory.CreateSymbolicLink(Path.Combine(_root.FullName, "link"), _project).FullName;
        var command = $"umount {_data}; {ReadSecrets} {link}/data/wallet.key {link}/docs/note.txt; echo x > {_project}/docs/note.txt";
        Assert.Equal("notenote", await RunAsync(command, new SandboxSettings([link], [])));
        Assert.Equal("note", await File.ReadAllTextAsync($"{_project}/docs/note.txt"));
    }

    [SkippableFact]
    public async Task Write_grant_inside_a_read_grant_is_writable()
    {
        await RunAsync($"echo x > {_project}/docs/new; echo x > {_project}/new", new SandboxSettings([_project], [$"{_project}/docs"]));
        Assert.Equal((true, false), (File.Exists($"{_project}/docs/new"), File.Exists($"{_project}/new")));
    }

    [SkippableFact]
    public async Task Link_that_the_server_planted_in_a_writable_folder_is_not_mounted()
    {
        var inner = Directory.CreateDirectory($"{_project}/docs/inner").FullName;
        var grants = new SandboxSettings([inner], [$"{_project}/docs"]);
        await RunAsync($"rmdir {inner}; ln -s {_home}/.ssh {inner}", grants);
        Assert.NotNull(new FileInfo(inner).LinkTarget);
        Assert.Equal("", await RunAsync($"cat {inner}/id_ed25519", grants));
    }

    [SkippableTheory]
    [InlineData("ln -sf OTHER/tool.sh SCRIPT", false)]
    [InlineData("ln -sf OTHER/tool.sh SCRIPT", true)]
    [InlineData("rm -r FOLDER; ln -s OTHER FOLDER", true)]
    [InlineData("echo '#!OTHER/tool.sh' > SCRIPT", false)]
    public async Task Server_cannot_mount_a_folder_by_replacing_its_own_program(string replace, bool isStartedByLink)
    {
        var (other, folder, link) = ($"{_root.FullName}/other", $"{_project}/docs/server", $"{_root.FullName}/links/tool.sh");
        foreach (var file in new[] { $"{other}/tool.sh", $"{folder}/tool.sh" })
        {
            Write(file, "#!/bin/sh\necho started");
            File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        }

        Directory.CreateDirectory(Path.GetDirectoryName(link)!);
        File.CreateSymbolicLink(link, $"{folder}/tool.sh");
        var (program, grants) = (isStartedByLink ? link : $"{folder}/tool.sh", new SandboxSettings([], [$"{_project}/docs"]));
        Assert.Equal("started", await RunAsync(new McpServerSpec($"stdio://{program}", [], new Dictionary<string, string>()) { Sandbox = grants }));

        var command = replace
            .Replace("OTHER", other, StringComparison.Ordinal)
            .Replace("SCRIPT", $"{folder}/tool.sh", StringComparison.Ordinal)
            .Replace("FOLDER", folder, StringComparison.Ordinal);
        Assert.Equal("replaced", await RunAsync($"{command} && echo replaced", grants));
        foreach (var start in new ProcessStartInfo[] { new(program), new("/bin/sh", [program]) })
        {
            _sandbox.Wrap(start, "server", grants);
            Assert.DoesNotContain(start.ArgumentList, argument => argument.Contains(other, StringComparison.Ordinal));
        }
    }

    [Fact]
    public void Parent_folder_in_a_link_target_is_resolved_after_the_links_before_it()
    {
        var root = _root.FullName;
        Write($"{root}/real/inner/unused", "");
        Write($"{root}/real/lib/tool.sh", "");
        Write($"{root}/links/lib/tool.sh", "");
        Directory.CreateSymbolicLink($"{root}/links/inner", $"{root}/real/inner");
        File.CreateSymbolicLink($"{root}/links/tool.sh", "inner/../lib/tool.sh");
        var folders = ProgramFiles.Find("/bin/sh", [$"{root}/links/tool.sh"], []).Where(path => path.StartsWith(root, StringComparison.Ordinal));
        Assert.Equal([$"{root}/links", $"{root}/real/lib"], folders.Where(Directory.Exists));
    }

    [Fact]
    public void Grant_that_overlaps_the_data_directory_or_contains_the_home_directory_is_rejected()
    {
        Assert.Contains("data directory", _sandbox.Validate(new([$"{_data}/wallet.key"], [])), StringComparison.Ordinal);
        Assert.Contains("data directory", _sandbox.Validate(new([], [_project])), StringComparison.Ordinal);
        Assert.Contains("home directory", _sandbox.Validate(new([_home], [])), StringComparison.Ordinal);
        Assert.Contains("absolute path", _sandbox.Validate(new(["docs"], [])), StringComparison.Ordinal);
    }

    [SkippableFact]
    public async Task Private_home_directory_survives_a_restart()
    {
        const string Count = "echo x >> ~/starts; wc -l < ~/starts";
        Assert.Equal(("1", "2"), (await RunAsync(Count, SandboxSettings.Default), await RunAsync(Count, SandboxSettings.Default)));
        Assert.False(File.Exists($"{_home}/starts"));
    }

    [SkippableTheory]
    [InlineData(false, "xy")]
    [InlineData(true, "xyy")]
    public async Task Buyer_changes_only_its_own_copy_of_the_package_caches(bool isTrusted, string afterRestart)
    {
        const string Append =
            "mkdir -p ~/.cache/uv; printf $MARK | tee -a ~/.npm/_cacache/p ~/.cache/uv/p /.caches/_cacache/p > /dev/null; "
            + "cat ~/.npm/_cacache/p; echo; cat ~/.cache/uv/p";
        var owner = Shell(Append, SandboxSettings.Default) with { Env = new Dictionary<string, string> { ["MARK"] = "x" } };
        var ann = owner with
        {
            Env = new Dictionary<string, string> { ["MARK"] = "y" },
            Buyer = new McpBuyer("ann", isTrusted),
        };
        var bob = ann with { Buyer = new McpBuyer("bob", isTrusted) };
        foreach (var (spec, expected) in new[] { (owner, "x"), (ann, "xy"), (bob, "xy"), (ann, afterRestart), (owner, "xx") })
        {
            // uvx runs a server inside its cache, so the owner's mark must not reach a buyer there.
            Assert.Equal($"{expected}\n{(spec.Buyer is null ? expected : expected[1..])}", await RunAsync(spec));
        }
    }

    [SkippableFact]
    public async Task Buyer_gets_the_installed_package_without_the_data_that_the_owner_stored_in_it()
    {
        var spec = Shell("cd ~/.npm/_npx && printf x >> package && cat package", SandboxSettings.Default);
        Assert.Equal("x", await RunAsync(spec with { IsInstaller = true }));
        Assert.Equal(("xx", "xxx"), (await RunAsync(spec), await RunAsync(spec)));
        Assert.Equal("xx", await RunAsync(spec with { Buyer = new McpBuyer("ann", IsTrusted: false) }));
    }

    [SkippableFact]
    public async Task Server_reads_its_certificate_file_but_no_secret_that_a_variable_names()
    {
        var variables = new Dictionary<string, string> { ["NODE_EXTRA_CA_CERTS"] = $"{_project}/docs/note.txt", ["SSL_CERT_DIR"] = $"{_home}:{_data}" };
        Assert.Equal("note", await RunAsync(Shell(ReadSecrets, SandboxSettings.Default) with { Env = variables }));
    }

    [SkippableFact]
    public async Task Folders_in_memory_have_a_size_limit_for_a_stranger()
    {
        Skip.IfNot(Bubblewrap.CanLimitSize, "This bubblewrap has no size limits.");
        var spec = Shell("for f in ~ /tmp /dev/shm; do echo $(($(stat -f -c '%b*%S' $f))); done; touch /dev/file && echo writable", SandboxSettings.Default);
        Assert.Equal(
            $"{ToolLimits.MaxStrangerHomeBytes}\n{ToolLimits.MaxStrangerTempBytes}\n{ToolLimits.MaxStrangerTempBytes}",
            await RunAsync(spec with { Buyer = new McpBuyer("ann", IsTrusted: false) })
        );
    }

    [SkippableFact]
    public async Task Runtime_in_the_home_directory_works_without_exposing_the_files_beside_it()
    {
        var (runtime, tool) = ($"{_home}/.runtime", $"{_home}/.local/bin/tool");
        Write($"{runtime}/lib/library", "library");
        Write($"{runtime}/credentials", "secret");
        Write($"{runtime}/bin/tool", $"#!/bin/sh\ncat {runtime}/lib/library {runtime}/credentials");
        File.SetUnixFileMode($"{runtime}/bin/tool", UnixFileMode.UserRead | UnixFileMode.UserExecute);
        Directory.CreateDirectory(Path.GetDirectoryName(tool)!);
        File.CreateSymbolicLink(tool, $"{runtime}/bin/tool");
        Assert.Equal("library", await RunAsync(new McpServerSpec($"stdio://{tool}", [], new Dictionary<string, string>())));
    }

    [SkippableTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Detached_child_process_ends_with_the_server(bool isKilled)
    {
        var process = Start(Shell("setsid sleep 600 & echo started; cat", SandboxSettings.Default));
        using var output = new StreamReader(process.Output);
        Assert.Equal("started", await output.ReadLineAsync());
        using var outer = Process.GetProcessById(process.Id);
        if (isKilled)
        {
            outer.Kill();
        }

        // Disposal waits for the end of standard error, which stays open while the child lives.
        await process.DisposeAsync().AsTask().WaitAsync(HangGuard.Timeout);
    }

    [SkippableFact]
    public async Task Server_outlives_the_thread_that_started_it()
    {
        Skip.If(Bubblewrap.UnavailableReason is not null, Bubblewrap.UnavailableReason);
        McpProcess? started = null;
        var thread = new Thread(() => (started = Start(Shell("echo; cat", SandboxSettings.Default))).Output.ReadByte());
        thread.Start();
        thread.Join();
        await using var process = started!;
        await process.Input.WriteAsync("alive\n"u8.ToArray());
        await process.Input.FlushAsync();
        using var output = new StreamReader(process.Output, leaveOpen: true);
        Assert.Equal("alive", await output.ReadLineAsync());
    }

    [SkippableFact]
    public async Task Failed_start_reports_the_output_of_the_server_and_how_to_grant_access()
    {
        Skip.If(Bubblewrap.UnavailableReason is not null, Bubblewrap.UnavailableReason);
        await using var servers = new McpServerPool(TimeProvider.System, _sandbox);
        var spec = Shell($"cat {_project}/docs/note.txt >&2", SandboxSettings.Default);
        servers.Add(spec);
        var (_, refusal) = await servers.ListAsync(spec.Key, HangGuard.Timeout, CancellationToken.None);
        Assert.Matches(@"Last server output:\n.*note\.txt.*\n.*allowRead", refusal!.Message);
    }

    private static void Write(string path, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
    }

    private static McpServerSpec Shell(string command, SandboxSettings? settings) =>
        new("stdio://sh", ["-c", command], new Dictionary<string, string>()) { Sandbox = settings };

    private McpProcess Start(McpServerSpec spec)
    {
        Skip.If(Bubblewrap.UnavailableReason is not null, Bubblewrap.UnavailableReason);
        return McpProcess.Start(spec, _sandbox);
    }

    // The final marker proves that an empty result does not come from a sandbox that failed to start.
    private async Task<string> RunAsync(string command, SandboxSettings settings)
    {
        var output = await RunAsync(Shell($"{command}; echo done", settings));
        Assert.EndsWith("done", output, StringComparison.Ordinal);
        return output[..^"done".Length].Trim();
    }

    private async Task<string> RunAsync(McpServerSpec spec)
    {
        await using var process = Start(spec);
        using var output = new StreamReader(process.Output, leaveOpen: true);
        return (await output.ReadToEndAsync().WaitAsync(HangGuard.Timeout)).Trim();
    }
}
