using System.Collections.Immutable;
using System.Text;
using Coreutil.Core.Files;

namespace Coreutil.CloudInit;

/// <summary>What the user-data asks of a machine, after the addresses of this machine were inserted.</summary>
public sealed record UserData
{
    /// <summary>The cloud-config, together with the host name of the metadata.</summary>
    public CloudConfig Config { get; private init; } = new();

    /// <summary>Empty unless the user-data is a script.</summary>
    public ReadOnlyMemory<byte> Script { get; private init; }

    /// <summary>The variables of all addresses that are known.</summary>
    public ImmutableSortedDictionary<string, string> Addresses { get; private init; } = ImmutableSortedDictionary<string, string>.Empty;

    /// <summary>The errors and warnings. The parts with errors are left out.</summary>
    public ImmutableArray<Finding> Findings { get; private init; } = [];

    /// <summary>Ignition applies such a config at the first boot, so there is nothing to do.</summary>
    public bool IsIgnition { get; private init; }

    internal ListedKeys Keys { get; private init; } = new();

    /// <summary>Reads and checks the user-data. A run and --validate have no other check, so they have the same findings.</summary>
    public static UserData Read(MachineData data, Daemons daemons, MachineAddresses addresses)
    {
        var read = ReadContent(data.Content, daemons, addresses);
        var config = read.Config;
        var findings = read.Findings;
        if (config.Hostname.Length == 0 && data.Hostname.Length > 0 && !read.IsIgnition)
        {
            if (CloudConfigReader.RefuseHostname(data.Hostname) is { } refusal)
            {
                findings = findings.Add(new(1, 1, IsError: true, $"meta_data.json: {refusal}"));
            }
            else
            {
                config = config with { Hostname = data.Hostname };
            }
        }

        return read with
        {
            Config = config,
            Keys = read.Keys with { OfMetadata = data.AuthorizedKeys, Source = data.Source, Quality = QualityOf(read.Findings) },
            Addresses = addresses.FindAll(),
            Findings = [.. findings.OrderBy(finding => finding.Line).ThenBy(finding => finding.Column)],
        };
    }

    /// <summary>Applies the configuration, and runs the script if that has succeeded. Returns true if every step succeeded.</summary>
    /// <param name="workspace">The directory for the script and the record of the ssh keys.</param>
    public async Task<bool> ApplyAsync(MachineSetup setup, string workspace, CancellationToken cancel)
    {
        if (!await setup.ApplyAsync(Config, Addresses, Keys, workspace, cancel))
        {
            return false;
        }

        return Script.IsEmpty || await setup.RunScriptAsync(Script, workspace, cancel);
    }

    private static TextQuality QualityOf(ImmutableArray<Finding> findings)
    {
        if (findings.Any(finding => finding.IsError))
        {
            return TextQuality.HasErrors;
        }

        return findings.All(finding => finding.IsAdvice) ? TextQuality.Sound : TextQuality.HasWarnings;
    }

    private static UserData ReadContent(ReadOnlyMemory<byte> content, Daemons daemons, MachineAddresses addresses)
    {
        var unmarked = content.Span.StartsWith(Encoding.UTF8.Preamble) ? content[Encoding.UTF8.Preamble.Length..] : content;
        if (unmarked.Span.StartsWith("#!"u8))
        {
            return ReadScript(unmarked, addresses);
        }

        if (TextFile.LacksMark(content.Span))
        {
            return Refuse(TextFile.MissingMark);
        }

        string text = KeptBytes.DecodeFile(content.Span, "the user-data");
        if (TextFile.EncodingOf(content.Span) is not UTF8Encoding && text.IndexOf('\uFFFD', StringComparison.Ordinal) is >= 0 and var lost)
        {
            return new() { Findings = [Finding.At(text, lost, isError: true, TextFile.LostCharacter)] };
        }

        if (text.StartsWith("#!", StringComparison.Ordinal))
        {
            // No interpreter starts a script in UTF-16, so only this one cannot keep its bytes.
            return ReadScript(Encoding.UTF8.GetBytes(text), addresses);
        }

        if (IsCloudConfig(text))
        {
            return ReadCloudConfig(text, daemons, addresses);
        }

        if (text.AsSpan().TrimStart().StartsWith("{") && text.Contains("\"ignition\"", StringComparison.Ordinal))
        {
            return new() { IsIgnition = true };
        }

        return text.Length == 0 ? new() : Refuse($"must be \"#cloud-config\" or begin with \"#!\"{HintAtHeader(text)}");
    }

    private static string HintAtHeader(string text)
    {
        if (text.StartsWith("#cloud-config\r", StringComparison.Ordinal))
        {
            return ": a CR alone does not end this line, so save the file with LF";
        }

        if (text.StartsWith('#') && text.AsSpan(1).TrimStart(" \t").StartsWith("cloud-config", StringComparison.OrdinalIgnoreCase))
        {
            return ": write exactly that in the first line, without a blank in it or a comment after it";
        }

        int header = text.IndexOf("#cloud-config", StringComparison.Ordinal);
        return header > 0 ? $": remove all before \"#cloud-config\" in line {text.AsSpan(0, header).Count('\n') + 1}" : "";
    }

    private static UserData ReadCloudConfig(string text, Daemons daemons, MachineAddresses addresses)
    {
        var (inserted, _, unknownAddresses) = addresses.Insert(text);
        var (config, findings) = CloudConfigReader.Read(inserted, daemons);
        return new() { Config = config, Keys = new() { OfText = ListedKeys.In(config) }, Findings = [.. unknownAddresses, .. findings] };
    }

    private static UserData ReadScript(ReadOnlyMemory<byte> script, MachineAddresses addresses)
    {
        var firstLine = script.Span.IndexOf((byte)'\n') is >= 0 and var end ? script.Span[..end] : script.Span;
        if (firstLine.Contains((byte)'\r'))
        {
            return Refuse("this line ends with CRLF, so the script cannot start: save it with LF, for example with dos2unix");
        }

        if (script.Span.IndexOf("_ipv"u8) < 0)
        {
            return new() { Script = script };
        }

        // Latin-1 has one character for each byte, so all other bytes stay, also those of an appended archive.
        var (inserted, _, unknownAddresses) = addresses.Insert(Encoding.Latin1.GetString(script.Span));
        return new() { Script = Encoding.Latin1.GetBytes(inserted), Findings = unknownAddresses };
    }

    private static bool IsCloudConfig(ReadOnlySpan<char> text) =>
        (text.IndexOf('\n') is >= 0 and var end ? text[..end] : text).TrimEnd() is "#cloud-config";

    private static UserData Refuse(string message) => new() { Findings = [new(1, 1, IsError: true, message)] };
}
