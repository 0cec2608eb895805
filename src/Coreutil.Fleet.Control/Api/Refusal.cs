using Coreutil.Fleet.Messages;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api;

public sealed record Refusal(int Status, string Message)
{
    /// <summary>The <see cref="ErrorCode"/>, if the status does not tell it.</summary>
    public string? Code { get; init; }

    public static Refusal BadRequest(string message) => new(StatusCodes.Status400BadRequest, message);
}
