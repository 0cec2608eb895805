using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Coreutil.Core.Files;

namespace Coreutil.Fleetctl.Ssh;

/// <summary>What OpenSSH's configuration says about one host. <c>ssh -G</c> tells it without a connection.</summary>
internal sealed partial class OpenSshConfig
{
    private const string Unnamed = "fleetctl-unnamed-user";

    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(30);

    private readonly ILookup<string, string> _values;

    /// <param name="printed">The output of <c>ssh -G</c>.</param>
    public OpenSshConfig(string printed)
    {
        var pairs = printed.Split('\n').Select(line => line.Split(' ', 2));
        _values = pairs.ToLookup(pair => pair[0], pair => pair[^1]);
        User = this["user"];
    }

    /// <summary>Null if the configuration names none.</summary>
    public string? User { get; private set; }

    public int Port => int.TryParse(this["port"], CultureInfo.InvariantCulture, out int port) ? port : SshSettings.DefaultPort;

    public string[] IdentityFiles => [.. _values["identityfile"]];

    /// <summary>ssh prints blanks between the files, and does not quote those within a path.</summary>
    public IEnumerable<string> KnownHostsFiles =>
        _values["userknownhostsfile"].Concat(_values["globalknownhostsfile"]).SelectMany(line => BlankBeforePath().Split(line));

    /// <summary>Returns null for an option that is not set.</summary>
    public string? this[string option] => _values[option].FirstOrDefault(value => value != "none");

    /// <summary>An ssh that is missing or refuses its configuration gives an empty result, because the login then reports it.</summary>
    public static async Task<OpenSshConfig> ReadAsync(string host, string? user, CancellationToken cancel)
    {
        string[] userOption = user is null ? [] : ["-l", user];
        var config = new OpenSshConfig(await AskAsync("ssh", ["-G", "-T", .. userOption, "--", host], input: "", cancel));

        // Without /etc/passwd ssh has answered nothing, and the own name cannot be read.
        bool isOwnName = config.User is not null && config.User == Environment.UserName;
        if (user is null && isOwnName && !await NamesUserAsync(host, cancel))
        {
            config.User = null;
        }

        return config;
    }

    /// <summary>Returns the types of the keys that a file has for one of these names. ssh-keygen also finds hashed names.</summary>
    public static async Task<string[]> FindKeyTypesAsync(string file, IEnumerable<string> names, CancellationToken cancel)
    {
        foreach (string name in File.Exists(file) ? names : [])
        {
            string found = await AskAsync("ssh-keygen", ["-F", name, "-f", file], input: "", cancel);
            string[] types = [.. KeyType().Matches(found).Select(line => line.Groups["type"].Value)];
            if (types.Length > 0)
            {
                return types;
            }
        }

        return [];
    }

    /// <summary>Returns the names under which ssh looks for the host's key, in its order.</summary>
    public string[] ListKeyNames(string host, int port)
    {
        if (this["hostkeyalias"] is { } alias)
        {
            return [alias];
        }

        string name = this["hostname"] ?? host;
        return port == SshSettings.DefaultPort ? [name] : [string.Create(CultureInfo.InvariantCulture, $"[{name}]:{port}"), name];
    }

    /// <summary>
    /// ssh prints the local user both as its default and as a configured one. It takes the first value that it reads, so a name behind
    /// its usual files appears only if they have none.
    /// </summary>
    private static async Task<bool> NamesUserAsync(string host, CancellationToken cancel)
    {
        const string Files = $"Include ~/.ssh/config\nInclude /etc/ssh/ssh_config\nUser {Unnamed}\n";
        var config = new OpenSshConfig(await AskAsync("ssh", ["-G", "-T", "-F", "/dev/stdin", "--", host], Files, cancel));
        return config.User is not (null or Unnamed);
    }

    private static async Task<string> AskAsync(string program, string[] arguments, string input, CancellationToken cancel)
    {
        try
        {
            var answer = await new Launcher(program, _timeout).WithInput(Encoding.UTF8.GetBytes(input)).CaptureAsync(arguments, cancel);
            return answer.ExitCode == 0 ? answer.Output : "";
        }
        catch (IOException)
        {
            return "";
        }
    }

    [GeneratedRegex(" (?=[/~])")]
    private static partial Regex BlankBeforePath();

    [GeneratedRegex(@"^(?!#)(@\S+\s+)?\S+\s+(?<type>\S+)", RegexOptions.Multiline)]
    private static partial Regex KeyType();
}
