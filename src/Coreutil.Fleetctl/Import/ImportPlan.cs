using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Shipping;

namespace Coreutil.Fleetctl.Import;

/// <summary>What an import would write and say.</summary>
/// <param name="app">The name of the application in the next commands.</param>
/// <param name="directory">The full path for the unit files.</param>
internal sealed class ImportPlan(string app, string directory)
{
    public string App => app;

    public string Directory => directory;

    /// <summary>Has the values of secrets. Many projects have a folder <c>secrets</c> of their own.</summary>
    public string PrivateDirectory => Path.Combine(directory, ImageBuild.SecretsFolder);

    /// <summary>True with --build.</summary>
    public bool WritesBuilds { get; init; }

    /// <summary>The texts by their full paths.</summary>
    public OrderedDictionary<string, string> Files { get; } = new(StringComparer.Ordinal);

    /// <summary>The full path of each secret's value.</summary>
    public OrderedDictionary<string, string> Secrets { get; } = new(StringComparer.Ordinal);

    /// <summary>The value of <c>Image=</c> for each image that Compose builds.</summary>
    public OrderedDictionary<string, string> BuiltImages { get; } = new(StringComparer.Ordinal);

    public List<(string Key, string Text)> Notes { get; } = [];

    public List<(string Key, string Text)> Refusals { get; } = [];

    public void Note(ComposeValue key, string text) => Notes.Add((key.Path, text));

    public void Refuse(ComposeValue key, string reason)
    {
        key.Skip();
        Refusals.Add((key.Path, reason));
    }

    /// <summary>Adds a secret whose value is in a file of the user.</summary>
    public void AddSecretFile(ComposeValue key, string name, string path)
    {
        string stored = $"{app}-{name}";
        if (!SecretVersion.IsName(stored))
        {
            Refuse(key, $"{stored} is not {SecretVersion.FormOfName}: rename it");
        }
        else if (!Secrets.TryAdd(stored, path))
        {
            Refuse(key, $"another secret is called {stored} too: rename one");
        }
    }

    public void AddSecret(ComposeValue key, string name, string value)
    {
        string path = Path.Combine(PrivateDirectory, name);
        AddSecretFile(key, name, path);
        Files.TryAdd(Path.Combine(PrivateDirectory, ".gitignore"), "*\n");
        Files.TryAdd(Path.Combine(PrivateDirectory, ".fleetignore"), "*\n");
        Files[path] = value;
    }
}
