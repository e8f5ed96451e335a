# Installs Hyperspace for the current Windows user. Does not require an administrator.
#   irm @URL@/install.ps1 | iex
#   & ([scriptblock]::Create((irm @URL@/install.ps1))) -Uninstall
# Files are installed in %LOCALAPPDATA%\Programs\Hyperspace. Peer data (%USERPROFILE%\.hyperspace) is never deleted.
param([switch]$Uninstall)

# One block, so that a partially downloaded script does nothing and the user's session keeps its settings.
& {
    $ErrorActionPreference = 'Stop'
    $ProgressPreference = 'SilentlyContinue'
    $programs = Join-Path $env:LOCALAPPDATA 'Programs\Hyperspace'
    $command = Join-Path $programs 'hyperspace.exe'

    function Install-Build($url, $temporary) {
        $runtime = if ('ARM64' -in $env:PROCESSOR_ARCHITECTURE, $env:PROCESSOR_ARCHITEW6432) { 'win-arm64' } else { 'win-x64' }
        $client = New-Object Net.WebClient
        $entry = $client.DownloadString("$url/SHA256SUMS") -split '\r?\n' -like "*  hyperspace-*-$runtime.zip" | Select-Object -Last 1
        if (-not $entry) { throw "No build for $runtime at $url. Install with the .NET 11 SDK instead: dotnet tool install --global hyperspace" }
        $sum, $name = $entry -split '  '

        Write-Host "Downloading $name"
        $client.DownloadFile("$url/$name", "$temporary\archive.zip")
        if ((Get-FileHash -LiteralPath "$temporary\archive.zip").Hash -ne $sum) {
            throw "The checksum of $name does not match SHA256SUMS: the download is corrupt or was modified. Nothing was installed. Try again."
        }
        Add-Type -AssemblyName System.IO.Compression.FileSystem
        [IO.Compression.ZipFile]::ExtractToDirectory("$temporary\archive.zip", $temporary)
        & "$temporary\hyperspace.exe" --version | Out-Null
        if ($LASTEXITCODE -ne 0) { throw 'hyperspace failed to start on this system, for the reason above. Nothing was installed.' }

        $build = (Get-ChildItem -LiteralPath $temporary -Directory).Name
        if (-not (Test-Path -LiteralPath "$programs\$build")) { Move-Item -LiteralPath "$temporary\$build" "$programs\$build" }

        # A running program cannot be overwritten, but it can be renamed.
        if (Test-Path -LiteralPath $command) { Move-Item -LiteralPath $command "$programs\old-$(New-Guid)" }
        Move-Item -LiteralPath "$temporary\hyperspace.exe" $command
        Write-Host "Installed $name at $command"
        $build
    }

    # Leaves the files of running processes to the next run of this script.
    function Remove-Unused($except) {
        foreach ($item in Get-ChildItem -LiteralPath $programs | Where-Object { $_.Name -match '^(build-|old-|hyperspace\.exe$)' -and $_.Name -notin $except }) {
            $loaded = if ($item.PSIsContainer) { Join-Path $item.FullName 'coreclr.dll' } else { $item.FullName }
            try { [IO.File]::Open($loaded, 'OpenOrCreate', 'Write', 'None').Dispose() } catch { continue }
            Remove-Item -LiteralPath $item.FullName -Recurse -Force
        }
    }

    function Set-UserPath($added) {
        # Through the registry, because Environment.SetEnvironmentVariable would expand the variables in the other entries.
        $key = [Microsoft.Win32.Registry]::CurrentUser.CreateSubKey('Environment')
        $others = @($key.GetValue('Path', '', 'DoNotExpandEnvironmentNames') -split ';' | Where-Object { $_ -and $_ -ne $programs })
        $key.SetValue('Path', ($others + $added) -join ';', 'ExpandString')

        # Makes Explorer read the environment again.
        [Environment]::SetEnvironmentVariable('HYPERSPACE_INSTALLER', [NullString]::Value, 'User')
        $env:Path = (@($env:Path -split ';' -ne $programs) + $added) -join ';'
    }

    if ($Uninstall) {
        if (Test-Path -LiteralPath $command) {
            & $command uninstall --yes
            if ($LASTEXITCODE -ne 0) { throw "'hyperspace uninstall' failed, so the program was not removed." }
        }
        Set-UserPath @()
        if (Test-Path -LiteralPath $programs) {
            Remove-Unused @()
            if (Get-ChildItem -LiteralPath $programs) { throw "Files in $programs are in use. Close your coding agents, then delete that folder." }
            Remove-Item -LiteralPath $programs
        }
        Write-Host "Uninstalled Hyperspace. Your peer's data, including its keys and funds, remains."
        return
    }

    $url = if ($env:HYPERSPACE_DOWNLOAD_URL) { $env:HYPERSPACE_DOWNLOAD_URL } else { '@URL@' }
    if ($url -notlike '*://*') { throw 'No download URL. Set HYPERSPACE_DOWNLOAD_URL to the URL of the directory that contains SHA256SUMS and the archives.' }
    $temporary = [IO.Directory]::CreateDirectory("$programs\new-$(New-Guid)").FullName
    try { $build = Install-Build $url $temporary } finally { Remove-Item -LiteralPath $temporary -Recurse -Force }
    Set-UserPath @($programs)
    & $command setup --refresh
    if ($LASTEXITCODE -ne 0) { Write-Warning "The peer was not restarted. Run 'hyperspace doctor'." }
    Remove-Unused $build, 'hyperspace.exe'
    Write-Host 'Next: hyperspace setup'
}
