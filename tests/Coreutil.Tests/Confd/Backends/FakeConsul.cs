using System.Collections.Concurrent;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Confd.Backends;

/// <summary>
/// Reads of /v1/kv with ACLs, after hashicorp/consul. A list leaves out what the token may not read, and is a 404 if nothing remains
/// (agent/kvs_endpoint.go). One forbidden name is a 403 (agent/consul/kvs_endpoint.go). Only a request with a token learns of a filtered
/// list (https://developer.hashicorp.com/consul/api-docs/api-structure#results-filtered-by-acls), and Consul 1.7 never tells it.
/// </summary>
internal sealed class FakeConsul(params string[] keys)
{
    /// <summary>Decides for a key.</summary>
    public Func<string, bool> MayRead { get; set; } = _ => true;

    public ConcurrentQueue<string> Tokens { get; } = new();

    public async Task AnswerAsync(HttpContext context)
    {
        string token = context.Request.Headers["X-Consul-Token"].ToString();
        Tokens.Enqueue(token);
        string name = context.Request.Path.Value!["/v1/kv/".Length..];
        bool isList = context.Request.Query.ContainsKey("recurse");
        if (context.Request.Query.ContainsKey("index"))
        {
            await Task.Delay(Timeout.Infinite, context.RequestAborted);
        }

        if (!isList && !MayRead(name))
        {
            context.Response.StatusCode = 403;
            await context.Response.WriteAsync("Permission denied", context.RequestAborted);
            return;
        }

        string[] found = [.. keys.Where(key => isList ? key.StartsWith(name, StringComparison.Ordinal) : key == name)];
        string[] entries = [.. found.Where(MayRead).Select(key => $$"""{"Key":"{{key}}","Value":"MQ=="}""")];
        context.Response.Headers["X-Consul-Index"] = "7";
        if (entries.Length < found.Length && token.Length > 0)
        {
            context.Response.Headers["X-Consul-Results-Filtered-By-ACLs"] = "true";
        }

        context.Response.StatusCode = entries.Length > 0 ? 200 : 404;
        await context.Response.WriteAsync(entries.Length > 0 ? $"[{string.Join(',', entries)}]" : "", context.RequestAborted);
    }
}
