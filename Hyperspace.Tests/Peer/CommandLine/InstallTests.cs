using System.Runtime.InteropServices;
using Hyperspace.Host.Process;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Tests packaging/install.sh by downloading it from a loopback web server and running it in a temporary home directory.</summary>
public sealed class InstallTests : IAsyncLifetime
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-install-");
    private readonly Dictionary<string, string> _environment = [];
    private WebApplication _site = null!;

    private string Home => Path.Combine(_directory.FullName, "home");

    private string Released => Path.Combine(_directory.FullName, "released");

    private string Command => Path.Combine(Home, ".local", "bin", "hyperspace");

    private string Programs => Path.Combine(Home, ".local", "share", "hyperspace");

    private string Url => _site.Urls.First();

    public async Task InitializeAsync()
    {
        Directory.CreateDirectory(Home);
        Directory.CreateDirectory(Released);
        _environment["HOME"] = Home;
        _environment["SHELL"] = "/bin/bash";
        _site = await LoopbackSite.StartAsync(site =>
            site.MapGet("/{file}", (string file) => File.Exists(Path.Combine(Released, file)) ? Results.File(Path.Combine(Released, file)) : Results.NotFound())
        );
    }

    public async Task DisposeAsync()
    {
        await _site.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    [ThoroughTheory]
    [InlineData("sh")]
    [InlineData("bash")]
    [Nightly]
    public async Task Install_puts_the_command_on_the_path_and_is_idempotent(string shell)
    {
        await ReleaseAsync("first");
        Assert.Contains(".bashrc", await Shell.OutputAsync($"curl -fsSL {Url}/install.sh | {shell}", _environment), StringComparison.Ordinal);
        Assert.Equal("first\n", await Shell.OutputAsync("bash -ic 'hyperspace --version' 2>/dev/null", _environment));

        await Shell.OutputAsync($"curl -fsSL {Url}/install.sh | {shell}", _environment);
        Assert.Single(await File.ReadAllLinesAsync(Path.Combine(Home, ".bashrc")));
        Assert.Single(Directory.EnumerateFileSystemEntries(Programs));
    }

    [ThoroughFact]
    public async Task Install_needs_no_SHELL_and_keeps_a_last_line_without_a_newline()
    {
        await ReleaseAsync("first");
        _environment.Remove("SHELL");
        await InstallAsync();

        _environment["SHELL"] = "/bin/zsh";
        await File.WriteAllTextAsync(Path.Combine(Home, ".zshrc"), "editor=vi");
        await InstallAsync();
        Assert.Equal("vi first\n", await Shell.OutputAsync(". ~/.zshrc && echo $editor $(hyperspace --version)", _environment));
    }

    [ThoroughFact]
    [Nightly]
    public async Task Local_build_replaces_the_installed_version_and_outlives_its_folder()
    {
        var build = Path.Combine(_directory.FullName, "program");
        foreach (var version in (string[])["first", "second"])
        {
            await ReleaseAsync(version);
            await Shell.OutputAsync($"sh {Repository.Root}/packaging/install.sh --from {build}", _environment);
            Directory.Delete(build, recursive: true);
            Assert.Equal($"{version}\n", await Shell.OutputAsync($"{Command} --version", _environment));
        }
    }

    [ThoroughFact]
    [Nightly]
    public async Task Upgrade_retains_the_previous_version_for_a_running_peer()
    {
        foreach (var version in (string[])["first", "second", "third"])
        {
            await ReleaseAsync(version);
            await InstallAsync();
            Assert.Equal($"{version}\n", await Shell.OutputAsync($"{Command} --version", _environment));
        }

        var kept = Directory.EnumerateDirectories(Programs).Select(folder => File.ReadAllText(Path.Combine(folder, "hyperspace"))).Order().ToList();
        Assert.Equal(2, kept.Count);
        Assert.Contains("second", kept[0], StringComparison.Ordinal);
        Assert.Contains("third", kept[1], StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Uninstall_stops_the_peer_restores_the_shell_profile_and_keeps_the_data()
    {
        var profile = Path.Combine(Home, ".bashrc");
        await File.WriteAllTextAsync(profile, "alias ll='ls -l'\n");
        await ReleaseAsync("first");
        await InstallAsync();
        var data = Directory.CreateDirectory(Path.Combine(Home, ".hyperspace")).FullName;
        await File.WriteAllTextAsync(Path.Combine(data, "api-url"), "");

        await Shell.OutputAsync($"curl -fsSL {Url}/install.sh | sh -s -- --uninstall", _environment);
        Assert.Equal(["api-url", "stopped"], Directory.EnumerateFiles(data).Select(Path.GetFileName).Order());
        Assert.Equal("alias ll='ls -l'\n", await File.ReadAllTextAsync(profile));
        Assert.False(Directory.Exists(Programs) || File.Exists(Command));
    }

    [ThoroughTheory]
    [InlineData("a damaged archive", "checksum")]
    [InlineData("no build for this machine", "No build for")]
    [InlineData("a home that cannot be written", "Cannot write to")]
    [InlineData("another program of this name", "Remove it first")]
    [InlineData("a program that does not start", "libexample is missing")]
    [InlineData("no address", "HYPERSPACE_DOWNLOAD_URL")]
    [InlineData("nothing there", "Failed to download")]
    [Nightly]
    public async Task Failed_install_reports_the_cause_and_installs_nothing(string problem, string expected)
    {
        await ReleaseAsync("first", problem == "a program that does not start" ? "echo libexample is missing >&2; exit 127" : "");
        var sums = Path.Combine(Released, "SHA256SUMS");
        switch (problem)
        {
            case "a damaged archive":
                await File.AppendAllTextAsync(Directory.EnumerateFiles(Released, "*.tar.gz").Single(), "x");
                break;
            case "no build for this machine":
                await File.WriteAllTextAsync(
                    sums,
                    (await File.ReadAllTextAsync(sums)).Replace(RuntimeInformation.RuntimeIdentifier, "plan9-x64", StringComparison.Ordinal)
                );
                break;
            case "a home that cannot be written":
                await File.WriteAllTextAsync(Path.Combine(Home, ".local"), "");
                break;
            case "another program of this name":
                Directory.CreateDirectory(Path.GetDirectoryName(Command)!);
                await File.WriteAllTextAsync(Command, "mine");
                break;
            case "no address":
                File.Copy(Path.Combine(Repository.Root, "packaging", "install.sh"), Path.Combine(Released, "install.sh"), overwrite: true);
                break;
            case "nothing there":
                File.Delete(sums);
                break;
        }

        var result = await Shell.RunAsync($"curl -fsSL {Url}/install.sh | sh", _environment);
        Assert.Equal(1, result.ExitCode);
        Assert.Contains(expected, result.Errors, StringComparison.Ordinal);
        Assert.True(!File.Exists(Command) || await File.ReadAllTextAsync(Command) == "mine");
        Assert.False(File.Exists(Path.Combine(Home, ".bashrc")));
        Assert.Empty(Directory.Exists(Programs) ? Directory.EnumerateFileSystemEntries(Programs) : []);
    }

    [ThoroughFact]
    [Nightly]
    public async Task Real_program_starts_from_the_archive_and_from_the_Debian_package()
    {
        // Use the build under test. Unlike a release, it requires .NET to be installed.
        var built = Path.GetDirectoryName(typeof(PeerProcess).Assembly.Location)!.Replace("Hyperspace.Tests/Peer", "Hyperspace.Host", StringComparison.Ordinal);
        _environment["DPKG_DEB_COMPRESSOR_TYPE"] = "none";
        _environment["GZIP"] = "-1";
        await PackAsync(built);
        await Shell.OutputAsync($"cd {Released} && sha256sum --check SHA256SUMS", _environment);
        await InstallAsync();
        var version = await Shell.OutputAsync($"{Command} --version", _environment);
        Assert.StartsWith("0.", version, StringComparison.Ordinal);

        // MCP clients are configured with the symlink, because an upgrade removes the versioned folder.
        Assert.Contains($"\"command\":\"{Command}\"", await Shell.OutputAsync($"{Command} mcp install", _environment), StringComparison.Ordinal);

        var package = Directory.EnumerateFiles(Released, "*.deb").SingleOrDefault();
        Skip.If(package is null, "dpkg-deb is not installed.");
        var root = Path.Combine(_directory.FullName, "root");
        await Shell.OutputAsync($"dpkg-deb -x {package} {root}", _environment);
        Assert.Equal(version, await Shell.OutputAsync($"{root}/usr/bin/hyperspace --version", _environment));
        Skip.If((await Shell.RunAsync("command -v systemd-analyze", _environment)).ExitCode != 0, "systemd is not installed.");

        // systemd-analyze checks that the program exists at the path in the unit file.
        var unit = await File.ReadAllTextAsync(Path.Combine(root, "usr", "lib", "systemd", "system", "hyperspace.service"));
        var moved = Path.Combine(_directory.FullName, "hyperspace.service");
        await File.WriteAllTextAsync(moved, unit.Replace("=/usr/bin/", $"={root}/usr/bin/", StringComparison.Ordinal));
        var verified = await Shell.RunAsync($"systemd-analyze verify {moved}", _environment);
        Assert.True(verified is { ExitCode: 0, Errors: "" }, verified.Errors);
    }

    private Task InstallAsync() => Shell.OutputAsync($"curl -fsSL {Url}/install.sh | sh", _environment);

    /// <summary>Releases a stub program that prints its version and creates a file on <c>uninstall</c>.</summary>
    private async Task ReleaseAsync(string version, string first = "")
    {
        var folder = Directory.CreateDirectory(Path.Combine(_directory.FullName, "program")).FullName;
        var program = Path.Combine(folder, "hyperspace");
        await File.WriteAllTextAsync(
            program,
            $"#!/bin/sh\n{first}\ncase $1 in --version) echo {version} ;; uninstall) touch \"$HOME/.hyperspace/stopped\" ;; esac\n"
        );
        await Shell.OutputAsync($"chmod +x {program}", _environment);
        await PackAsync(folder);
    }

    private Task PackAsync(string folder)
    {
        Skip.IfNot(OperatingSystem.IsLinux(), "packaging/release.sh requires GNU tar.");
        return Shell.OutputAsync(
            $"{Repository.Root}/packaging/release.sh {folder} {RuntimeInformation.RuntimeIdentifier} {Released} {Url}",
            _environment,
            TimeSpan.FromMinutes(5)
        );
    }
}
