// Compilation moves the request to another line.
export interface Reply {
    result: unknown;
}

export async function mapped(url: string): Promise<Reply> {
    const response = await fetch(url, { method: 'POST', body: '{"method":"mapped"}' }); // site: mapped
    return response.json();
}
