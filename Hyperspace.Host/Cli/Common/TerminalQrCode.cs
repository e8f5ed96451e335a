using System.Text;
using QRCoder;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Draws QR codes with block characters, two modules per character.</summary>
internal static class TerminalQrCode
{
    private const string WhiteOnBlack = "\e[97;40m";
    private const string Reset = "\e[0m";

    /// <summary>Renders a QR code as lines of text. The characters draw the light modules, so a code without colors needs a dark background.</summary>
    public static string Draw(string text, bool useColors)
    {
        using var code = QRCodeGenerator.GenerateQrCode(text, QRCodeGenerator.ECCLevel.M);
        var dark = code.ModuleMatrix;
        var lines = new StringBuilder();
        for (var y = 0; y < dark.Count; y += 2)
        {
            lines.Append(useColors ? WhiteOnBlack : "");
            for (var x = 0; x < dark.Count; x++)
            {
                var top = dark[y][x];
                var bottom = y + 1 < dark.Count && dark[y + 1][x];
                lines.Append(
                    (top, bottom) switch
                    {
                        (true, true) => ' ',
                        (true, false) => '▄',
                        (false, true) => '▀',
                        (false, false) => '█',
                    }
                );
            }

            lines.AppendLine(useColors ? Reset : "");
        }

        return lines.ToString();
    }
}
