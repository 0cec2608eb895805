using System.Runtime.CompilerServices;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Backends;

/// <summary>
/// Reads keys over one connection (confd.md §8). A string is a value, and a hash is a directory of values. For any other key, all strings
/// below it are read. The separator replaces the slash: with ":" the key /app/db is stored as app:db.
/// </summary>
internal sealed class RedisKeys(RedisConnection connection, string separator)
{
    private bool? _isSharded;

    /// <param name="key">A byte string (<see cref="GoText"/>).</param>
    /// <param name="cancel">Cancels the reading.</param>
    public async Task<List<KeyValuePair<string, string>>> ReadAsync(string key, CancellationToken cancel)
    {
        try
        {
            return await ReadByTypeAsync(key, cancel);
        }
        catch (RedisException refusal) when (refusal.Code == RedisException.NoPermission)
        {
            var address = connection.Address;
            throw new RedisException($"{refusal.Message} (user {address.UserName} at {address}, key {GoText.ToUtf16(key)})", refusal);
        }
    }

    private async Task<List<KeyValuePair<string, string>>> ReadByTypeAsync(string key, CancellationToken cancel)
    {
        string name = NameOf(key);
        switch (await TypeOfAsync(name, cancel))
        {
            case "string" when await connection.AskAsync(cancel, "GET", name) is string value:
                return [new(key, value)];
            case "hash":
                var fields = ListOf(await connection.AskAsync(cancel, "HGETALL", name), "HGETALL");
                return [.. fields.Chunk(2).Select(field => KeyValuePair.Create($"{key}/{field[0]}", field[1] as string ?? ""))];
            case null:
                return await ReadBelowForbiddenAsync(key, cancel);
            default:
                return await ReadBelowAsync(key, cancel);
        }
    }

    private static object?[] ListOf(object? answer, string command) => answer as object?[] ?? throw Invalid(command);

    private static RedisException Invalid(string command) => new($"redis sent an invalid answer to {command}");

    /// <summary>Escapes a key for use in a pattern.</summary>
    private static string Escape(string name) =>
        string.Concat(name.Select(c => c is '*' or '?' or '[' or ']' or '\\' ? $"\\{c}" : c.ToString()));

    /// <summary>A cluster keeps all names with the same text in their first braces on one node.</summary>
    private static bool HasHashTag(string name)
    {
        int open = name.IndexOf('{', StringComparison.Ordinal);
        return open >= 0 && name.IndexOf('}', open) > open + 1;
    }

    /// <summary>Returns null if the user may not ask for this name, whether it exists or not.</summary>
    private async Task<string?> TypeOfAsync(string name, CancellationToken cancel)
    {
        try
        {
            return await connection.AskAsync(cancel, "TYPE", name) as string ?? throw Invalid("TYPE");
        }
        catch (RedisException refusal) when (refusal.Code == RedisException.NoPermission)
        {
            return null;
        }
    }

    /// <summary>
    /// The usual rule <c>~/app/*</c> covers the keys below /app, but not that name. Finding nothing is then believed only if the user
    /// may read below the name, and the name itself does not exist.
    /// </summary>
    private async Task<List<KeyValuePair<string, string>>> ReadBelowForbiddenAsync(string key, CancellationToken cancel)
    {
        var pairs = await ReadBelowAsync(key, cancel);
        if (pairs.Count > 0)
        {
            return pairs;
        }

        bool mayReadBelow = await TypeOfAsync(NameOf(key + "/"), cancel) is not null;
        if (!mayReadBelow || await ScanAsync(Escape(NameOf(key)), cancel).AnyAsync(cancel))
        {
            throw new RedisException($"NOPERM this user may not read {GoText.ToUtf16(key)}: grant these keys and +@read with ACL SETUSER");
        }

        return pairs;
    }

    private async Task<List<KeyValuePair<string, string>>> ReadBelowAsync(string key, CancellationToken cancel)
    {
        if (!HasHashTag(NameOf(key)) && (_isSharded ??= await IsShardedAsync(cancel)))
        {
            throw new RedisException(
                $"the keys below {GoText.ToUtf16(key)} are spread over a cluster, and SCAN shows one node: use a server without shards");
        }

        var pairs = new List<KeyValuePair<string, string>>();
        await foreach (string[] names in ScanAsync(key == "/" ? "*" : Escape(NameOf(key + "/")) + "*", cancel))
        {
            // Only strings have a value of their own. MGET returns nothing for other types, and upstream confd ignores them too.
            var values = ListOf(await connection.AskAsync(cancel, ["MGET", .. names]), "MGET");
            pairs.AddRange(names.Zip(values).Where(pair => pair.Second is string)
                .Select(pair => KeyValuePair.Create(KeyOf(pair.First), (string)pair.Second!)));
        }

        return pairs;
    }

    /// <summary>Returns the pages that have names. SCAN also lists names that the user may not read, and MGET then refuses them.</summary>
    private async IAsyncEnumerable<string[]> ScanAsync(string pattern, [EnumeratorCancellation] CancellationToken cancel)
    {
        string cursor = "0";
        do
        {
            object? page = await connection.AskAsync(cancel, "SCAN", cursor, "MATCH", pattern, "COUNT", "1000");
            if (page is not object?[] { Length: 2 } parts || parts[0] is not string next || parts[1] is not object?[] names)
            {
                throw Invalid("SCAN");
            }

            cursor = next;
            if (names.Length > 0)
            {
                yield return [.. names.OfType<string>()];
            }
        }
        while (cursor != "0");
    }

    /// <summary>Asks with HELLO first, because that command needs no right.</summary>
    private async Task<bool> IsShardedAsync(CancellationToken cancel)
    {
        object?[] facts;
        try
        {
            facts = await connection.AskAsync(cancel, "HELLO", "2") as object?[] ?? [];
        }
        catch (RedisException)
        {
            // Redis has the command since version 6.
            return false;
        }

        if (!facts.Chunk(2).Any(fact => fact is ["mode", "cluster"]))
        {
            return false;
        }

        string state = await connection.AskAsync(cancel, "CLUSTER", "INFO") as string ?? "";
        return !state.Split("\r\n").Contains("cluster_size:1");
    }

    private string NameOf(string key) => separator.Length == 0 || separator == "/" ? key
        : key.TrimStart('/').Replace("/", GoText.FromUtf16(separator), StringComparison.Ordinal);

    private string KeyOf(string name) => separator.Length == 0 || separator == "/" ? name
        : "/" + name.Replace(GoText.FromUtf16(separator), "/", StringComparison.Ordinal);
}
