using System.Text;
using Coreutil.Core.Files;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Secrets;

namespace Coreutil.Fleet.Containers.Images;

/// <summary>Gives the secret of <c>ImageLogin=</c> to a client, in a file that exists only during one pull.</summary>
/// <param name="parent">A directory of this machine alone, in memory.</param>
internal sealed class RegistryLogin(string parent) : IDisposable
{
    private readonly string _directory = Path.Combine(parent, $"_login.{Guid.NewGuid():N}");

    /// <summary>Returns the content of Docker's config.json, which Podman reads too.</summary>
    /// <exception cref="EngineException">The value has neither form.</exception>
    public static string Format(string registry, byte[] secret)
    {
        string text;
        try
        {
            text = Logins.ReadForImages(secret);
        }
        catch (InvalidDataException invalid)
        {
            throw new EngineException(invalid.Message);
        }

        if (Logins.IsConfig(text))
        {
            return text;
        }

        // Docker keeps the login of its default registry under a former address.
        string server = registry == ImageName.DefaultRegistry ? $"https://index.{registry}/v1/" : registry;
        return $$"""{ "auths": { "{{server}}": { "auth": "{{Convert.ToBase64String(Encoding.UTF8.GetBytes(text))}}" } } }""";
    }

    public EngineClient GiveTo(EngineClient client, string registry, byte[] secret)
    {
        string file = Path.Combine(_directory, "config.json");
        Directory.CreateDirectory(_directory, Disk.Private);
        AtomicFile.Write(file, Encoding.UTF8.GetBytes(Format(registry, secret)), durability: Durability.None);
        var variables = new Dictionary<string, string> { ["DOCKER_CONFIG"] = _directory, ["REGISTRY_AUTH_FILE"] = file };
        return client with { Environment = variables };
    }

    public void Dispose()
    {
        if (Directory.Exists(_directory))
        {
            Directory.Delete(_directory, recursive: true);
        }
    }
}
