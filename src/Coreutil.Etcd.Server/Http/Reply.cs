using System.Text;
using System.Text.Json;
using Coreutil.Etcd.Api;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Http;

/// <summary>Writes the different kinds of answers of the API.</summary>
internal static class Reply
{
    public const string Json = "application/json";
    private const string PlainText = "text/plain; charset=utf-8";
    private const int PartSize = 64 << 10;

    public static Task WriteAsync(HttpContext context, int status, string? contentType, ReadOnlyMemory<byte> body)
    {
        var response = context.Response;
        response.StatusCode = status;
        response.ContentType = contentType;
        response.ContentLength = status == StatusCodes.Status204NoContent ? null : body.Length;
        // Kestrel ends the write when the client disconnects, so it needs no token.
        return HttpMethods.IsHead(context.Request.Method) || body.IsEmpty ? Task.CompletedTask : WriteInPartsAsync(response.Body, body);
    }

    public static Task JsonAsync(HttpContext context, int status, Action<Utf8JsonWriter> write) =>
        WriteAsync(context, status, Json, EtcdJson.Write(write, endsLine: true));

    public static Task TextAsync(HttpContext context, int status, string text) =>
        WriteAsync(context, status, PlainText, Encoding.UTF8.GetBytes(text));

    /// <summary>Answers like Go's http.Error: a line of text, which a browser must not interpret as anything else.</summary>
    public static Task RefuseAsync(HttpContext context, int status, string text)
    {
        context.Response.Headers.XContentTypeOptions = "nosniff";
        return TextAsync(context, status, text + "\n");
    }

    public static Task NotFoundAsync(HttpContext context) => RefuseAsync(context, StatusCodes.Status404NotFound, "404 page not found");

    public static Task MethodNotAllowedAsync(HttpContext context, string allowed)
    {
        context.Response.Headers.Allow = allowed;
        return RefuseAsync(context, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed");
    }

    /// <summary>Sends the answer for the request's method. The answer to any other method lists the allowed ones.</summary>
    public static Task ByMethodAsync(HttpContext context, params ReadOnlySpan<(string Method, Func<Task> AnswerAsync)> answers)
    {
        string[] allowed = new string[answers.Length];
        for (int i = 0; i < answers.Length; i++)
        {
            allowed[i] = answers[i].Method;
            if (context.Request.Method == allowed[i])
            {
                return answers[i].AnswerAsync();
            }
        }

        return MethodNotAllowedAsync(context, string.Join(',', allowed));
    }

    /// <summary>Answers like upstream etcd's errors about members and authentication, without a newline and an index.</summary>
    public static Task MessageAsync(HttpContext context, int status, string message) =>
        WriteAsync(context, status, Json, EtcdJson.WriteObject(writer => writer.WriteString("message"u8, message)));

    public static Task UnauthorizedAsync(HttpContext context) => MessageAsync(context, StatusCodes.Status401Unauthorized, "Insufficient credentials");

    public static Task ErrorAsync(HttpContext context, EtcdError error)
    {
        context.Response.Headers["X-Etcd-Index"] = Text(error.Index);
        MarkNotApplied(context, error.IsNotApplied);
        return WriteAsync(context, error.HttpStatus, Json, EtcdJson.WriteError(error));
    }

    /// <inheritdoc cref="EtcdError.NotAppliedHeader"/>
    public static void MarkNotApplied(HttpContext context, bool isNotApplied = true)
    {
        if (isNotApplied && !context.Response.HasStarted)
        {
            context.Response.Headers[EtcdError.NotAppliedHeader] = "true";
        }
    }

    public static string Text(ulong number) => number.ToString(System.Globalization.CultureInfo.InvariantCulture);

    /// <summary>Kestrel copies all bytes of a write before it sends one. A large value would be in memory twice, also for a client that is gone.</summary>
    private static async Task WriteInPartsAsync(Stream output, ReadOnlyMemory<byte> body)
    {
        for (int start = 0; start < body.Length; start += PartSize)
        {
            await output.WriteAsync(body.Slice(start, Math.Min(PartSize, body.Length - start)));
        }
    }
}
