using System.Buffers;
using Coreutil.Etcd.Api;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Http;

internal enum BodyOutcome
{
    Complete,
    TooLarge,
    NoRoom,
}

/// <summary>Reads the body of a request. Kestrel throws an exception if the body is cut, or if it does not arrive.</summary>
internal static class RequestBody
{
    /// <summary>The share is null for a small body. The caller disposes it as soon as the request needs the body no more.</summary>
    public static async ValueTask<(BodyOutcome Outcome, BodyBudget.Share? Share)> ReadAsync(
        HttpContext context, RentedBuffer body, long maximum, BodyBudget budget)
    {
        var input = context.Request.BodyReader;
        BodyBudget.Share? share = null;
        for (bool isComplete = false; !isComplete;)
        {
            if (!input.TryRead(out var read))
            {
                share?.Client.BeginWait();
                read = await input.ReadAsync(context.RequestAborted);
                share?.Client.EndWait();
            }

            read.Buffer.CopyTo(body.Append((int)read.Buffer.Length));
            input.AdvanceTo(read.Buffer.End);
            isComplete = read.IsCompleted;
            if (body.Length > maximum)
            {
                return (BodyOutcome.TooLarge, share);
            }

            if (body.Length > BodyBudget.SmallBody)
            {
                share ??= budget.Open(context);
                if (!await share.GrowAsync(body.Length, context.RequestAborted))
                {
                    return (BodyOutcome.NoRoom, share);
                }

                GrowToAnnounced(body, Math.Min(context.Request.ContentLength ?? 0, maximum));
            }
        }

        return (BodyOutcome.Complete, share);
    }

    /// <summary>Waits for the end of a body that is not used, because an incomplete request must change nothing.</summary>
    public static async ValueTask SkipAsync(HttpContext context)
    {
        var input = context.Request.BodyReader;
        for (bool isComplete = false; !isComplete;)
        {
            if (!input.TryRead(out var read))
            {
                read = await input.ReadAsync(context.RequestAborted);
            }

            input.AdvanceTo(read.Buffer.End);
            isComplete = read.IsCompleted;
        }
    }

    /// <summary>Trusts the announced length when an eighth has arrived. Further doubling would leave twice the body as garbage.</summary>
    private static void GrowToAnnounced(RentedBuffer body, long announced)
    {
        if (body.Length < announced && body.Length >= announced / 8)
        {
            body.GetSpan((int)(announced - body.Length));
        }
    }
}
