using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Recorded;

/// <summary>Runs confd on the same files as upstream confd, and compares the exit code, the logged warnings and errors, and the resulting files.</summary>
public sealed partial class ConfdCasesTests
{
    private const string ReplacedPrefix = @"^WARNING .*: prefix in line \d+ is replaced by the general prefix /dev.*";
    private const string ChangedNumbers = @"^(WARNING \S+: a number in the field ""\w+"" of JSON is not printed as it is written .*\n?)+";
    private const string ChangedTexts = @"^(WARNING \S+: yaml: line \d+: the (value|name) of /\S+ .*: put it in quotes to keep it\n?)+";

    /// <summary>Patterns of what coreutil adds to the log of some cases (docs/reference/differences.md). The rest must be equal.</summary>
    private static readonly Dictionary<string, string> _additions = new()
    {
        ["mode-no-leading-zero-decimal"] = @"^WARNING .* is a decimal number .* did you mean ""0644""\?",
        ["no-template-table"] = @"^(WARNING .* move it below \[template\]\n){3}|: @DIR@\S+ has no table \[template\]$",
        ["prefix-flag-overrides"] = ReplacedPrefix,
        ["e-prefix-flag"] = ReplacedPrefix,
        ["json-print-whole"] = ChangedNumbers,
        ["json-truth"] = ChangedNumbers,
        ["json-eq-int-mismatch"] = ChangedNumbers,
        ["json-eq-float-lit"] = ChangedNumbers,
        ["json-null-deep"] = ChangedNumbers,
        ["json-field-on-string"] = ChangedNumbers,
        ["yaml-mapping"] = ChangedTexts,
        ["yaml-floats"] = ChangedTexts,
    };

    [Fact]
    public Task Confd_renders_and_logs_as_recorded() => Assert.AllAsync(RecordedCases.Read<ConfdCase>("confd.json"), recorded => ReplayAsync(recorded, []));

    // Each case begins with an empty store.
    [Fact]
    public async Task Confd_reads_etcd_as_recorded()
    {
        using var directory = new TemporaryDirectory();
        var (daemon, url) = await Daemon.StartEtcdAsync(directory["m"]);
        await using (daemon)
        {
            await Assert.AllAsync(RecordedCases.Read<ConfdCase>("confd-etcd.json"), async recorded =>
            {
                await FillAsync(url, recorded.Etcd!);
                await ReplayAsync(recorded, ["-backend", "etcd", "-node", url]);
            });
        }
    }

    private static async Task FillAsync(string etcd, Dictionary<string, string> keys)
    {
        var root = JsonNode.Parse(await Daemon.Http.GetStringAsync(new Uri($"{etcd}/v2/keys/")))!["node"]!;
        foreach (var node in root["nodes"] is JsonArray nodes ? nodes : new JsonArray())
        {
            using var removed = await Daemon.Http.DeleteAsync(new Uri($"{etcd}/v2/keys{node!["key"]}?recursive=true"));
        }

        foreach (var (key, value) in keys)
        {
            var (field, text) = key.EndsWith('/') ? ("dir", "true") : ("value", value);
            using var content = new FormUrlEncodedContent([new(field, text)]);
            using var written = await Daemon.Http.PutAsync(new Uri($"{etcd}/v2/keys{key.TrimEnd('/')}"), content);
            written.EnsureSuccessStatusCode();
        }
    }

    private static async Task ReplayAsync(ConfdCase recorded, string[] backend)
    {
        using var directory = new TemporaryDirectory();
        string Fill(string text) => text.Replace("@DIR@", directory.Path, StringComparison.Ordinal);
        foreach (string folder in (string[])["confd/conf.d", "confd/templates"])
        {
            Directory.CreateDirectory(directory[folder]);
        }

        foreach (var (name, content) in recorded.Files)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(directory[name])!);
            await File.WriteAllBytesAsync(directory[name], content.ValueKind == JsonValueKind.String ? Encoding.UTF8.GetBytes(Fill(content.GetString()!)) : Bytes(content));
        }

        foreach (var (name, mode) in recorded.Modes ?? [])
        {
            File.SetUnixFileMode(directory[name], (UnixFileMode)Convert.ToInt32(mode, 8));
        }

        var environment = new Dictionary<string, string>
        {
            ["PATH"] = "/usr/sbin:/usr/bin:/sbin:/bin",
            ["HOME"] = directory.Path,
            ["TZ"] = "UTC",
            ["LC_ALL"] = "C",
        };
        foreach (var (name, value) in recorded.Environment ?? [])
        {
            environment[name] = Fill(value);
        }

        string[] arguments =
        [
            "-onetime", "-confdir", directory["confd"], "-config-file", directory["confd/confd.toml"], .. recorded.Arguments.Select(Fill), .. backend,
        ];
        using var confd = new CapturedProcess(Published.Link("confd"), arguments, environment, "", directory.Path);
        var observed = new JsonObject { ["exitCode"] = await confd.EndAsync() };
        var log = Messages(confd.Error + confd.Output, directory.Path, backend);
        if (_additions.TryGetValue(recorded.Name, out string? addition))
        {
            string whole = string.Join('\n', log);
            Assert.Matches(addition, whole);
            log = [.. Regex.Replace(whole, addition, "").Split('\n', StringSplitOptions.RemoveEmptyEntries)];
        }

        if (recorded.Expect.ContainsKey("log"))
        {
            observed["log"] = new JsonArray([.. log]);
        }
        else if (recorded.Expect.ContainsKey("levels"))
        {
            observed["levels"] = new JsonArray([.. log.Select(message => message.Split(' ')[0])]);
        }

        if (recorded.Expect["modes"] is JsonObject modes)
        {
            observed["modes"] = new JsonObject(modes.Select(file => KeyValuePair.Create(file.Key, (JsonNode?)Mode(directory[file.Key]))));
        }

        var files = recorded.Expect["files"]!.AsObject();
        observed["files"] = new JsonObject(files.Select(file => KeyValuePair.Create(file.Key, Content(directory[file.Key], directory.Path, isText: file.Value is not JsonObject))));
        if (recorded.Expect.ContainsKey("listing"))
        {
            string[] names = [.. Directory.EnumerateFileSystemEntries(directory.Path).Select(path => RandomName().Replace(Path.GetFileName(path), "$1@RND@"))];
            observed["listing"] = new JsonArray([.. names.Order(StringComparer.Ordinal)]);
        }

        Assert.Equal(recorded.Expect.ToString(), observed.ToString());
    }

    /// <summary>Warnings and errors without time, host and process ID. A line without these belongs to the previous message.</summary>
    private static List<string> Messages(string log, string directory, string[] backend)
    {
        var messages = new List<string>();
        bool isKept = false;
        foreach (string line in log.Replace(directory, "@DIR@", StringComparison.Ordinal).Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            if (Message().Match(line) is { Success: true } message)
            {
                isKept = message.Groups[1].Value is "ERROR" or "FATAL" or "WARNING";
                if (isKept)
                {
                    messages.Add($"{message.Groups[1].Value} {message.Groups[2].Value}");
                }
            }
            else if (isKept)
            {
                messages[^1] += $"\n{line}";
            }
        }

        return messages.ConvertAll(message => backend.Length == 0
            ? RandomName().Replace(message, "$1@RND@")
            : EtcdIndex().Replace(message, " [INDEX]").Replace(backend[^1], "@ETCD@", StringComparison.Ordinal));
    }

    private static string Mode(string path)
    {
        Assert.Null(new FileInfo(path).LinkTarget);
        return Convert.ToString((int)File.GetUnixFileMode(path), 8).PadLeft(4, '0');
    }

    private static JsonNode? Content(string path, string directory, bool isText) => !File.Exists(path)
        ? null
        : isText
            ? Encoding.UTF8.GetString(File.ReadAllBytes(path)).Replace(directory, "@DIR@", StringComparison.Ordinal)
            : new JsonObject { ["b64"] = Convert.ToBase64String(File.ReadAllBytes(path)) };

    private static byte[] Bytes(JsonElement content) => content.GetProperty("b64").GetBytesFromBase64();

    [GeneratedRegex(@"^\S+ \S+ .*?\[\d+\]: ([A-Z]+) (.*)$")]
    private static partial Regex Message();

    /// <summary>The name of a staged file ends with random digits.</summary>
    [GeneratedRegex(@"(\.[A-Za-z0-9_.-]*?[A-Za-z_])\d{5,}")]
    private static partial Regex RandomName();

    [GeneratedRegex(@" \[\d+\]$")]
    private static partial Regex EtcdIndex();

    /// <param name="Etcd">The keys in etcd. A name that ends with a slash is an empty directory.</param>
    /// <param name="Files">Texts, or <c>{"b64": …}</c> for bytes that are no valid text.</param>
    /// <param name="Expect">Contains <c>levels</c> instead of <c>log</c> if the messages come from a library that upstream confd was built with.</param>
    private sealed record ConfdCase(
        string Name,
        string[] Arguments,
        Dictionary<string, string>? Environment,
        Dictionary<string, string>? Etcd,
        Dictionary<string, JsonElement> Files,
        Dictionary<string, string>? Modes,
        JsonObject Expect);
}
