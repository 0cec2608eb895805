using System.Net;
using System.Text.Json.Nodes;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Confd.Settings;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Backends.Vault;

/// <summary>A policy or an expired token has hidden a path.</summary>
internal sealed class VaultRefusedException(string path, string message) : Exception(message)
{
    public string Path => path;
}

/// <summary>Reads the secrets at and below the keys of one resource. It fails wherever a secret may have been left out.</summary>
internal sealed class VaultWalk(VaultClient client, bool allowsUnlisted, CancellationToken cancel)
{
    /// <summary>The answers by their paths.</summary>
    public Dictionary<string, VaultAnswer> Secrets { get; } = new(StringComparer.Ordinal);

    /// <summary>The keys that are secrets of version 1, and may also be folders, which the token cannot list.</summary>
    public List<string> UnlistedSecrets { get; } = [];

    public async Task AddAsync(string key)
    {
        // The list comes first, so that the read also fails if the token has expired before the list.
        var list = await client.ListAsync(key, cancel);
        bool isSecret = await AddSecretAsync(key);
        if (list is { Status: HttpStatusCode.OK } or { Status: HttpStatusCode.NotFound, Reason: "" })
        {
            await AddFolderAsync(key, listedAt: key, list);
            return;
        }

        // The usual policy for a single secret allows no list, and not each engine has one.
        if (isSecret)
        {
            if (list.Status == HttpStatusCode.Forbidden && !Secrets[key].IsVersioned && !allowsUnlisted)
            {
                UnlistedSecrets.Add(key);
            }

            return;
        }

        string? metadata = await FindMetadataAsync(key);
        list = metadata is null ? list : await client.ListAsync(metadata, cancel);
        bool isUnlisted = list.Status == HttpStatusCode.Forbidden;
        if (isUnlisted && !allowsUnlisted)
        {
            throw Failure("list", (metadata ?? key) + "/", list, UnlistedKeys.Advice);
        }

        bool hasNoList = metadata is null && list.Status is HttpStatusCode.MethodNotAllowed or HttpStatusCode.NotFound;
        if (isUnlisted || hasNoList)
        {
            // A token that has expired since the read gives the same answers, and then this read fails.
            await AddSecretAsync(key);
            return;
        }

        await AddFolderAsync(key, metadata ?? key, list);
    }

    private static Exception Failure(string capability, string path, VaultAnswer answer, string furtherAdvice = "")
    {
        string text = $"vault: cannot {capability} {path}: {answer}";
        string advice = $"give the token's policy the capability {capability} for \"{path.TrimStart('/')}\"";
        return answer.Status == HttpStatusCode.Forbidden
            ? new VaultRefusedException(path, $"{text}: {advice}{furtherAdvice}")
            : new ConfdException(text) { MayPass = true };
    }

    /// <summary>Returns false if the path has no secret.</summary>
    private async Task<bool> AddSecretAsync(string path)
    {
        var answer = await client.ReadAsync(path, cancel);
        if (answer is { Status: HttpStatusCode.OK, Data: not null })
        {
            Secrets[path] = answer;
            return true;
        }

        if (answer is { Status: HttpStatusCode.NotFound, Reason: "" })
        {
            return false;
        }

        if (await FindVersionedMountAsync(path) is not { } mount)
        {
            throw Failure("read", path, answer);
        }

        string rest = path[Math.Min(mount.Length, path.Length)..];
        if (rest.Split('/') is not [_, "data" or "metadata", ..])
        {
            throw new ConfdException($"vault: {mount} has version 2 of the key-value engine: write {mount}/data{rest} for {path}");
        }

        bool isFolderOfAll = rest == "/data" && answer.Status == HttpStatusCode.NotFound;
        if (!isFolderOfAll)
        {
            throw Failure("read", path, answer);
        }

        return false;
    }

    /// <param name="listedAt">The path of the list, which version 2 of the engine keeps apart from the secrets.</param>
    private async Task AddFolderAsync(string folder, string listedAt, VaultAnswer list)
    {
        if (list.Status == HttpStatusCode.NotFound)
        {
            return;
        }

        if (list is not { Status: HttpStatusCode.OK } || list.Data?["keys"] is not JsonArray names)
        {
            throw Failure("list", listedAt + "/", list);
        }

        foreach (string name in names.Select(name => name.AsText()).OfType<string>().Where(name => name.Trim('/', '.').Length > 0))
        {
            string path = GoPath.Join(folder, name);
            if (name.EndsWith('/'))
            {
                string inner = GoPath.Join(listedAt, name);
                await AddFolderAsync(path, inner, await client.ListAsync(inner, cancel));
            }
            else
            {
                await AddSecretAsync(path);
            }
        }
    }

    /// <summary>Returns the path that lists a folder below MOUNT/data of version 2, and null for any other path.</summary>
    private async Task<string?> FindMetadataAsync(string key)
    {
        string? mount = await FindVersionedMountAsync(key);
        string data = $"{mount}/data";
        bool isData = mount is not null && $"{key}/".StartsWith($"{data}/", StringComparison.Ordinal);
        return isData ? $"{mount}/metadata{key[data.Length..]}" : null;
    }

    /// <summary>Returns null unless the path is in version 2 of the key-value engine. Any token with a right there may ask.</summary>
    private async Task<string?> FindVersionedMountAsync(string path)
    {
        var mount = (await client.ReadAsync($"/sys/internal/ui/mounts{path}", cancel)).Data;
        return mount.Member("options").Member("version").AsText() == "2" ? GoPath.Join("/", mount.Member("path").AsText() ?? "") : null;
    }
}
